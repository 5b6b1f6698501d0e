package azure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/sas"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"

	"nova/internal/reload"
	"nova/internal/wholefile"
	"nova/prod/store/provider"
)

const (
	accountVariable, keyVariable = "AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_KEY"
	regionVariable               = "AZURE_REGIONAL_AUTHORITY_NAME"

	// signatureLife is that of a SAS without a NotAfter, and the longest. It allows for a slow clock.
	signatureLife = 15 * time.Minute
	// delegationLife is that of a user delegation key. Azure checks the identity's roles at each request.
	delegationLife = 6 * time.Hour
)

var validAccount = regexp.MustCompile(`^[a-z0-9]{3,24}$`)

// Connect finds the credentials of the account that AZURE_STORAGE_ACCOUNT names: AZURE_STORAGE_KEY, or
// else an identity of Azure's default chain, for which it gets a user delegation key over a transport.
//
// With an endpoint the chain lacks the managed identity, so no metadata service is asked.
// An account that is not empty replaces the usual one, whose key is then not used.
func Connect(ctx context.Context, account, endpoint string, transport http.RoundTripper) (provider.Cloud, error) {
	if account != "" && !validAccount.MatchString(account) {
		return nil, errors.New("give storage_account as 3 to 24 lower-case letters and digits")
	}
	usual := cmp.Or(os.Getenv(accountVariable), account)
	account = cmp.Or(account, usual)
	if !validAccount.MatchString(account) {
		return nil, fmt.Errorf("set %s to the name of the container's storage account: 3 to 24 lower-case letters and digits", accountVariable)
	}
	address, private, err := provider.CheckEndpoint(cmp.Or(endpoint, "https://"+account+".blob.core.windows.net"))
	if err != nil {
		return nil, err
	}
	var load loader
	if key := os.Getenv(keyVariable); key != "" && account == usual {
		load, err = fromKey(address, account, key)
	} else if private {
		load, err = fromIdentity(address, account, endpoint == "", azcore.ClientOptions{Transport: &http.Client{Transport: transport, CheckRedirect: provider.KeepSecret}})
	} else {
		err = fmt.Errorf("%s has no TLS, so tokens could be read on the way: use https", address)
	}
	var first reload.Access
	if err == nil {
		first, err = load(ctx)
	}
	if err != nil && account != usual {
		return nil, fmt.Errorf("find credentials for the account %s: use a workload or managed identity, or run az login: %w", account, err)
	} else if err != nil {
		return nil, fmt.Errorf("find credentials for %s: use a workload or managed identity, run az login, or set %s: %w", name, keyVariable, err)
	}
	return &cloud{url: address, credentials: reload.NewCredentials(first, load)}, nil
}

type loader = func(context.Context) (reload.Access, error)

func fromKey(address, account, key string) (loader, error) {
	shared, err := service.NewSharedKeyCredential(account, key)
	if err != nil {
		return nil, errors.New(keyVariable + " is not in base64")
	}
	sign := signing(address, func(v sas.BlobSignatureValues) (sas.QueryParameters, error) { return v.SignWithSharedKey(shared) })
	return func(context.Context) (reload.Access, error) {
		return reload.Access{Signer: &reload.Signer{Store: name, Source: keyVariable, Sign: sign}}, nil
	}, nil
}

func fromIdentity(address, account string, managed bool, options azcore.ClientOptions) (loader, error) {
	if err := checkFiles(); err != nil {
		return nil, err
	}
	found, err := findIdentity(managed, options)
	if err != nil {
		return nil, err
	}
	// The library takes the account's name, which it signs, from the host. An endpoint need not have it there.
	toAccount := &service.ClientOptions{ClientOptions: options}
	toAccount.Transport = redirected{address, options.Transport}
	return func(ctx context.Context) (reload.Access, error) {
		identity, err := withCurrentCertificate(found, options)
		if err != nil {
			return reload.Access{}, err
		}
		client, err := service.NewClient("https://"+account+".blob.core.windows.net/", identity, toAccount)
		if err != nil {
			return reload.Access{}, err
		}
		now := time.Now().UTC()
		expires := now.Add(delegationLife).Truncate(time.Second)
		key, err := client.GetUserDelegationCredential(ctx, service.KeyInfo{
			Start: new(now.Add(-signatureLife).Format(sas.TimeFormat)), Expiry: new(expires.Format(sas.TimeFormat)),
		}, nil)
		if refusal, ok := errors.AsType[*azcore.ResponseError](err); ok {
			err = fmt.Errorf("get a user delegation key, which needs the role Storage Blob Delegator on the account: status %d, code %q", refusal.StatusCode, refusal.ErrorCode)
		}
		if err != nil {
			return reload.Access{}, err
		}
		if !isWhole(key) {
			return reload.Access{}, fmt.Errorf("the answer of %s is not a user delegation key", address)
		}
		sign := signing(address, func(v sas.BlobSignatureValues) (sas.QueryParameters, error) { return v.SignWithUserDelegation(key) })
		return reload.Access{Signer: &reload.Signer{Store: name, Source: "user delegation key", Expires: expires, Sign: sign}}, nil
	}, nil
}

const certificateVariable = "AZURE_CLIENT_CERTIFICATE_PATH"

// checkFiles refuses a file that is too large for the library to read.
func checkFiles() error {
	return wholefile.Credentials.CheckVariables(certificateVariable, "AZURE_FEDERATED_TOKEN_FILE")
}

// withCurrentCertificate makes an identity anew if it has a certificate, which the library reads only once.
func withCurrentCertificate(found azcore.TokenCredential, options azcore.ClientOptions) (azcore.TokenCredential, error) {
	if err := checkFiles(); err != nil {
		return nil, err
	}
	if os.Getenv(certificateVariable) == "" {
		return found, nil
	}
	return azidentity.NewEnvironmentCredential(&azidentity.EnvironmentCredentialOptions{ClientOptions: options})
}

// isWhole signs with a key. The library hides its fields, and panics if one is missing.
func isWhole(key *service.UserDelegationCredential) (whole bool) {
	defer func() { _ = recover() }()
	_, err := sas.BlobSignatureValues{ExpiryTime: time.Now(), Permissions: "r"}.SignWithUserDelegation(key)
	return err == nil
}

// findIdentity returns Azure's default chain, or its main links without the managed identity.
func findIdentity(managed bool, options azcore.ClientOptions) (azcore.TokenCredential, error) {
	if managed {
		return azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{ClientOptions: options})
	}
	if os.Getenv(regionVariable) == "TryAutoDetect" {
		return nil, errors.New(regionVariable + "=TryAutoDetect asks the metadata service, which an explicit endpoint rules out: name the region")
	}
	if c, err := azidentity.NewEnvironmentCredential(&azidentity.EnvironmentCredentialOptions{ClientOptions: options}); err == nil {
		return c, nil
	}
	if c, err := azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{ClientOptions: options}); err == nil {
		return c, nil
	}
	return azidentity.NewAzureCLICredential(nil)
}

// redirected sends requests about an account to the account's address.
type redirected struct {
	address string
	next    provider.Sender
}

func (t redirected) Do(r *http.Request) (*http.Response, error) {
	to, err := url.Parse(t.address + "/?" + r.URL.RawQuery)
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.URL, r.Host = to, ""
	return t.next.Do(r)
}

// signing returns a function that adds a SAS to a request, for its method and its blob or container.
func signing(address string, sign func(sas.BlobSignatureValues) (sas.QueryParameters, error)) func(*http.Request, time.Time) error {
	account, _ := url.Parse(address) // It was checked.
	return func(r *http.Request, notAfter time.Time) error {
		now := time.Now().UTC()
		v := sas.BlobSignatureValues{StartTime: now.Add(-signatureLife), ExpiryTime: now.Add(signatureLife)} // An expiration policy requires the start.
		v.Version = apiVersion
		if !notAfter.IsZero() && notAfter.Before(v.ExpiryTime) {
			v.ExpiryTime = notAfter.UTC() // It is cut to the second.
		}
		v.ContainerName, v.BlobName, _ = strings.Cut(strings.TrimPrefix(r.URL.Path, account.Path+"/"), "/")
		switch {
		case r.Method == http.MethodPut:
			v.Permissions = "w"
		case r.Method == http.MethodDelete:
			v.Permissions = "d"
		case v.BlobName == "":
			v.Permissions = "rl"
		default:
			v.Permissions = "r"
		}
		signature, err := sign(v)
		r.URL.RawQuery = strings.TrimPrefix(r.URL.RawQuery+"&"+signature.Encode(), "&")
		return err
	}
}
