package api_test

import (
	"testing"

	"nova/prod/api"
)

func TestTheClusterIsOneLocation(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{Location: "aws:us-east-1"})
	const location = `{"name":"aws:us-east-1","is_private":true,"storage_classes":["standard","express"],"default_storage_class":"standard"}`
	s.does("GET", "/locations", "", 200, "["+location+"]")
	s.does("GET", "/locations/default", "", 200, location)
	s.does("PUT", "/locations/default", `"aws:us-east-1"`, 200, location)
	s.does("PUT", "/locations/default", `"mars"`, 422, "only one is")
	s.does("PUT", "/locations/default", `"a b"`, 422, "invalid")
	for _, body := range []string{"", "aws:us-east-1", `{"name":"aws:us-east-1"}`} {
		s.does("PUT", "/locations/default", body, 400, "bad_json")
	}

	const shown = `"location":"aws:us-east-1"`
	s.does("POST", "/basins", `{"basin":"on-mars-1","location":"mars"}`, 422, "invalid")
	s.does("PUT", "/basins/on-mars-1", `{"location":"mars"}`, 422, "invalid")
	s.does("GET", "/basins/on-mars-1", "", 404, "")
	s.does("POST", "/basins", `{"basin":"named-one",`+shown+`}`, 201, shown)
	s.does("PUT", "/basins/unnamed-one", "", 201, shown)
	s.does("GET", "/basins?prefix=unnamed", "", 200, shown)
}

func TestLocationsNeedTheirOperations(t *testing.T) {
	t.Parallel()
	reader, line := token(t, basin, "", api.MayRead)
	f := newFile(t, "tokens")
	f.write(line)
	tokens, err := api.ReadTokens(f.path, nil)
	if err != nil {
		t.Fatal(err)
	}
	s := serve(t, api.Config{Tokens: tokens})
	s.does("GET", "/locations", "", 401, "authn")
	s.does("GET", "/locations/default", "", 401, "authn")
	s.does("PUT", "/locations/default", `"nova"`, 403, "set-default-location", reader...)
}

// S2's provider for Terraform replaces a basin that shows a class which it has not asked for.
func TestABasinShowsOnlyAClassThatWasSet(t *testing.T) {
	t.Parallel()
	s := serve(t, api.Config{})
	s.does("GET", "/basins/"+basin, "", 200, `"default_stream_config":null`)
	s.does("PATCH", "/basins/"+basin, `{"default_stream_config":{"storage_class":"express"}}`, 200, `"storage_class":"express"`)
	s.does("PATCH", "/basins/"+basin, `{"default_stream_config":{"storage_class":null}}`, 200, `"storage_class":null`)
}
