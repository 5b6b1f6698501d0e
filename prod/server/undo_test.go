package server

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"nova/prod/access"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/s2"
)

// uncheckedTokens is a service whose check of a token fails with a code.
type uncheckedTokens struct {
	api.Service
	code s2.Code
}

func (u uncheckedTokens) TokenRights(context.Context, string) (api.Rights, error) {
	return api.Rights{}, s2.Errorf(u.code, "no")
}

func TestAQuestionForTheClusterFailsIfItsTokenCannotBeChecked(t *testing.T) {
	question := httptest.NewRequest(http.MethodGet, "/v1/basins", nil)
	question.Header.Set(client.ClusterHeader, "?")
	question.Header.Set("Authorization", "Bearer "+access.NewToken("t"))
	for code, goesOn := range map[s2.Code]bool{s2.CodeHotServer: false, s2.CodeRateLimited: false, s2.CodeAuthn: true} {
		answer := httptest.NewRecorder()
		got := checkCluster(&cluster.Cluster{Base: &cluster.Base{}}, &api.Config{Service: uncheckedTokens{code: code}}, newQuotas(0), answer, question)
		if got != goesOn || !goesOn && !s2.HasCode(s2.DecodeError(answer.Code, answer.Body.Bytes()), code) {
			t.Errorf("after %s the request goes on: %t, with status %d", code, got, answer.Code)
		}
	}
}
