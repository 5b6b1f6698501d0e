package initfile

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"nova/internal/linefile"
	"nova/prod/s2"
)

const example = "../../../deploy/init.json"

func readText(t *testing.T, text string) (File, error) {
	path := filepath.Join(t.TempDir(), "init.json")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Read(path)
}

func TestTheExampleAsEditorsSaveIt(t *testing.T) {
	text, err := os.ReadFile(example)
	if err != nil {
		t.Fatal(err)
	}
	clean, err := readText(t, string(text))
	if err != nil {
		t.Fatal(err)
	}
	want := s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 7 * 86400}, DeleteOnEmpty: &s2.DeleteOnEmpty{MinAgeSecs: 86400}}
	if got := clean.Basins[0].Config.DefaultStreamConfig.forAPI(); !reflect.DeepEqual(got, want) {
		t.Errorf("the default is %+v, want %+v", got, want)
	}
	if saved, err := readText(t, linefile.BOM+strings.ReplaceAll(string(text), "\n", "\r\n")); err != nil || !reflect.DeepEqual(saved, clean) {
		t.Errorf("with a BOM and CRLF: %+v, %v", saved, err)
	}
}

func TestDurationsAsS2LiteWritesThem(t *testing.T) {
	for text, want := range map[string]uint64{"infinite": 0, "Infinite": 0, "7days": 7 * 86400, "1week": 7 * 86400, "2h 30m": 9000} {
		var r retention
		if err := r.UnmarshalText([]byte(text)); err != nil || uint64(r.age) != want {
			t.Errorf("%q is %d s, %v; want %d", text, r.age, err, want)
		}
	}
}

func TestAMistakeIsNamedWithItsPlace(t *testing.T) {
	stream := func(config string) string {
		return "{\"basins\": [{\"name\": \"some-basin\",\n\"streams\": [{\"name\": \"s\", \"config\": " + config + "}]}]}"
	}
	for text, want := range map[string]string{
		"":                                     "line 1 is not valid JSON",
		"{\n\"basins\": [],\n}":                "line 2 is not valid JSON",
		`{"basins": [], "basins": []}`:         "duplicate",
		`{"basin": []}`:                        `at /basin: unknown`,
		`{"basins": [{"name": "short"}]}`:      "at /basins/0: ",
		stream(`{"retention_policy": "soon"}`): `line 2, at /basins/0/streams/0/config/retention_policy: "soon" is no duration`,
		`{"basins": [{"name": "some-basin", "config": {"stream_cipher": "aegis-256"}}]}`: "use aes-256-gcm",
		stream(`{"retention_policy": "0s"}`):                                             "cannot be kept for no time",
		stream(`{"retention_policy": "-1d"}`):                                            "is negative",
		stream(`{"retention_policy": 60}`):                                               "retention_policy: ",
		stream(`{"storage_class": "fast"}`):                                              `at /basins/0/streams/0: `,
		stream(`{}}, {"name": "s"`):                                                      "at /basins/0/streams/1: its name is there twice",
	} {
		if _, err := readText(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", text, err, want)
		}
	}
}

// What is accepted has names and configurations that the API accepts.
func FuzzParse(f *testing.F) {
	text, err := os.ReadFile(example)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := parse(text)
		if err != nil {
			return
		}
		for _, b := range file.Basins {
			for _, s := range b.Streams {
				if s2.CheckBasinName(b.Name) != nil || s2.CheckStreamName(s.Name) != nil || s.Config.forAPI().Check() != nil {
					t.Errorf("%q is accepted", text)
				}
			}
		}
	})
}

func TestAWrongTypeNamesTheRightOne(t *testing.T) {
	const config, defaults = "/basins/0/config/", "/basins/0/config/default_stream_config/"
	values := map[string]string{"a boolean": "true", "a string": `"true"`, "an array": "[]", "an object": `{"age":1}`, "a number": "1"}
	for want, places := range map[string][]string{
		"a boolean":  {config + "create_stream_on_append", config + "create_stream_on_read", defaults + "timestamping/uncapped"},
		"a string":   {"/$schema", "/basins/0/name", "/basins/0/streams/0/name", config + "stream_cipher", defaults + "storage_class", defaults + "timestamping/mode"},
		"a duration": {defaults + "retention_policy", defaults + "delete_on_empty/min_age"},
		"an array":   {"/basins", "/basins/0/streams"},
		"an object":  {"", "/basins/0", "/basins/0/config", "/basins/0/streams/0", "/basins/0/streams/0/config", config + "default_stream_config", defaults + "timestamping", defaults + "delete_on_empty"},
	} {
		for kind, value := range values {
			if kind == want || kind == "a string" && want == "a duration" {
				continue
			}
			for _, place := range places {
				if kind == "an object" && strings.HasSuffix(place, "retention_policy") { // the form of the API
					continue
				}
				if _, err := parse(fileWith(place, value)); err == nil || !strings.Contains(err.Error(), place+": the value has the wrong type: give "+want) {
					t.Errorf("%s at %s: %v, want %s", value, place, err, want)
				}
			}
		}
	}
}

// fileWith returns a file that has only a value at a JSON pointer.
func fileWith(pointer, value string) []byte {
	for _, name := range slices.Backward(strings.Split(pointer, "/")[1:]) {
		if name == "0" {
			value = "[" + value + "]"
		} else {
			value = `{"` + name + `":` + value + "}"
		}
	}
	return []byte(value)
}

func TestAConfigurationAsTheAPIPrintsIt(t *testing.T) {
	for _, age := range []uint64{0, 3600} {
		want := s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: age}, DeleteOnEmpty: &s2.DeleteOnEmpty{MinAgeSecs: 60}}
		f, err := parse([]byte(`{"basins": [{"name": "my-basin", "config": ` + asJSON(s2.BasinConfig{DefaultStreamConfig: &want}) + `}]}`))
		if err != nil {
			t.Fatal(err)
		}
		if got := asJSON(f.Basins[0].Config.DefaultStreamConfig.forAPI()); got != asJSON(want) {
			t.Errorf("%s, want %s", got, asJSON(want))
		}
	}
}
