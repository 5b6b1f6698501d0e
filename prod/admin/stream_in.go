package admin

import (
	"context"
	"regexp"
	"strconv"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
)

// streamID matches the id in the key of a stream's row or settled object.
var streamID = regexp.MustCompile(`\b(?:stream|ref|trim|writer|data/[^/\s]+)/([0-9a-f]{16})\b`)

// StreamIn returns basin/name of the first stream whose id is in a key of a text. It returns "" if there
// is none, or its descriptor cannot be read.
func StreamIn(ctx context.Context, c *cluster.Metadata, text string) (name string) {
	m := streamID.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	id, _ := strconv.ParseUint(m[1], 16, 64) // The pattern has matched.
	key := keys.Stream(id)
	_, _ = c.Rows(ctx, 0, key, key+"\x00", func(row core.Row) error { // The name only adds to a message.
		stream, err := format.DecodeStream(row.Val)
		if err == nil {
			name = stream.Bucket + "/" + stream.Name
		}
		return err
	})
	return name
}
