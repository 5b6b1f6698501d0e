package human

import "testing"

func TestCount(t *testing.T) {
	for _, c := range []struct {
		n          int
		noun, want string
	}{
		{0, "record", "0 records"},
		{1, "record", "1 record"},
		{21, "settled object", "21 settled objects"},
		{1, "batch", "1 batch"},
		{2, "batch", "2 batches"},
		{2, "epoch", "2 epochs"},
		{3, "pass", "3 passes"},
	} {
		if got := Count(c.n, c.noun); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
