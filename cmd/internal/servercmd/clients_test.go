package servercmd

import "testing"

func TestWhoIsLetIn(t *testing.T) {
	for _, c := range []struct {
		flags clientFlags
		want  bool
	}{
		{clientFlags{listen: "127.0.0.1:7070"}, true},
		{clientFlags{listen: "localhost:7070"}, true},
		{clientFlags{listen: "[::1]:7070"}, true},
		{clientFlags{listen: ":7070"}, false},
		{clientFlags{listen: "10.0.0.1:7070"}, false},
		{clientFlags{listen: "10.0.0.1:7070", insecure: true}, true},
		{clientFlags{listen: "10.0.0.1:7070", tokens: "file"}, true},
		{clientFlags{listen: "127.0.0.1:7070", cert: "file"}, false},
		{clientFlags{listen: "7070"}, false},
	} {
		if err := c.flags.check(); (err == nil) != c.want {
			t.Errorf("%+v: %v", c.flags, err)
		}
	}
}
