package streams

import (
	"reflect"
	"testing"

	"nova/core/format"
	"nova/prod/s2"
)

// overwrittenSettings applies a change to a stream that must differ from the real one in every setting.
// It would miss a setting in which they agree.
func TestEverySettingCanBeOverwrittenWithItsValue(t *testing.T) {
	var old format.Stream
	var other s2.StreamConfig
	overwrittenSettings(old, func(c s2.StreamConfig) (s2.StreamConfig, error) {
		other = c
		return c, nil
	})
	wantAllFieldsToDiffer(t, "StreamConfig", reflect.ValueOf(configOf(&old)), reflect.ValueOf(other))
}

func wantAllFieldsToDiffer(t *testing.T, path string, a, b reflect.Value) {
	t.Helper()
	a, b = reflect.Indirect(a), reflect.Indirect(b)
	switch {
	case !a.IsValid() || !b.IsValid():
		t.Errorf("configOf does not set %s", path)
	case a.Kind() == reflect.Struct:
		for i := range a.NumField() {
			wantAllFieldsToDiffer(t, path+"."+a.Type().Field(i).Name, a.Field(i), b.Field(i))
		}
	case a.Equal(b):
		t.Errorf("overwrittenSettings does not vary %s", path)
	}
}
