package transfer

import (
	"encoding/json"
	"reflect"
	"testing"

	"nova/prod/client"
	"nova/prod/s2"
)

// otherSettings has a value other than the default for each field of s2.StreamConfig.
var otherSettings = map[string]string{
	"StorageClass":             `{"storage_class": "express"}`,
	"RetentionPolicy.AgeSecs":  `{"retention_policy": {"age": 3600}}`,
	"Timestamping.Mode":        `{"timestamping": {"mode": "arrival"}}`,
	"Timestamping.Uncapped":    `{"timestamping": {"uncapped": true}}`,
	"DeleteOnEmpty.MinAgeSecs": `{"delete_on_empty": {"min_age_secs": 7200}}`,
}

// innermostFields returns the paths of those fields of a struct that are no structs themselves.
func innermostFields(config reflect.Type, prefix string) (paths []string) {
	for field := range config.Fields() {
		inner := field.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		if inner.Kind() == reflect.Struct {
			paths = append(paths, innermostFields(inner, prefix+field.Name+".")...)
		} else {
			paths = append(paths, prefix+field.Name)
		}
	}
	return paths
}

// Several functions list the settings by hand, and compile without a new one.
func TestEverySettingIsPatchedAndCopied(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		for _, setting := range innermostFields(reflect.TypeFor[s2.StreamConfig](), "") {
			text, ok := otherSettings[setting]
			if !ok {
				c.t.Fatalf("add %s to otherSettings, and see \"Add a setting of a stream\" in CONTRIBUTING.md", setting)
			}
			c.patchAndCopy(setting, []byte(text))
		}
	})
}

func (c *testCluster) patchAndCopy(setting string, text []byte) {
	var patch s2.StreamPatch
	must(c.t, s2.DecodeJSON(text, &patch))
	want := s2.DefaultStreamConfig()
	must(c.t, json.Unmarshal(text, &want))
	if reflect.DeepEqual(want, s2.DefaultStreamConfig()) {
		c.t.Fatalf("%s is the default, and so tests nothing", text)
	}

	source, existing, created := Name{basin, setting}, Name{basin, setting + "/existing"}, Name{basin, setting + "/created"}
	c.fill(source, "a")
	c.fill(existing, "")
	_, err := c.api.Stream(basin, source.Stream).Configure(c.t.Context(), patch)
	must(c.t, err)
	c.wantConfig(source, want)

	connect := func(string) (*client.Client, error) { return c.clientWith(""), nil }
	for _, target := range []Name{existing, created} {
		copier := Copier{Source: connect, Target: connect, Parallel: 1, Retention: OfSource, Report: func(line string) { c.t.Log(line) }}
		must(c.t, copier.Copy(c.t.Context(), source, target))
		c.wantConfig(target, want)
	}
}

func (c *testCluster) wantConfig(name Name, want s2.StreamConfig) {
	c.t.Helper()
	got, err := c.api.Stream(name.Basin, name.Stream).Config(c.t.Context())
	must(c.t, err)
	if !reflect.DeepEqual(got, want) {
		text, err := json.Marshal(got)
		must(c.t, err)
		c.t.Errorf("%s has the wrong configuration: %s", name, text)
	}
}
