package provider

import "net/http"

// KeepSecret is the CheckRedirect of requests for credentials, which have a secret in their header or their body.
// It follows no redirect from https to http, and none at which net/http has removed the token.
func KeepSecret(next *http.Request, via []*http.Request) error {
	const most = 10
	leaks := via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https"
	drops := via[0].Header.Get("Authorization") != "" && next.Header.Get("Authorization") == ""
	if leaks || drops || len(via) >= most {
		return http.ErrUseLastResponse
	}
	return nil
}
