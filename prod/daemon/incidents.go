package daemon

import (
	"context"
	"fmt"
	"strings"

	"nova/core"
	"nova/core/incident"
)

// IncidentFile is a file that an auditor has written for a lasting objection of its guard.
type IncidentFile struct {
	Name  string
	Bytes string // see incident.Decode
}

// IncidentFiles reads the files that the cluster keeps, the oldest first.
func IncidentFiles(ctx context.Context, c *Buckets) (all []IncidentFile, err error) {
	h, err := c.BucketHost()
	if err != nil {
		return nil, err
	}
	defer h.endAsCrash() // It holds no lease.
	failed := func(op *core.Op) error {
		return c.incidents.Explain(fmt.Errorf("read the incident files: %s does not answer, or refuses to %s", c.named(op.Store), op.Kind))
	}
	list := incident.List(&h.env)
	listing := h.driver.Do(ctx, list)
	if listing.Outcome != core.OK {
		return nil, failed(&list)
	}
	for _, item := range listing.Items {
		read := core.ReadTail(core.Obj{Store: list.Store, Key: item.Key}, incident.MaxSize)
		switch reply := h.driver.Do(ctx, read); reply.Outcome {
		case core.Absent: // An auditor has just made room.
		case core.OK, core.OutOfRange:
			all = append(all, IncidentFile{strings.TrimPrefix(item.Key, incident.Prefix), reply.Val})
		default:
			return nil, failed(&read)
		}
	}
	return all, nil
}
