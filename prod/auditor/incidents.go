package auditor

import (
	"context"
	"fmt"
	"strings"

	"nova/core"
	"nova/core/incident"
	"nova/prod/cluster"
)

// IncidentFile is a file that an auditor has written for a lasting objection of its guard.
type IncidentFile struct {
	Name  string
	Bytes string // see incident.Decode
}

// IncidentFiles reads the files that the cluster keeps, the oldest first.
func IncidentFiles(ctx context.Context, c *cluster.Buckets) (all []IncidentFile, err error) {
	h, err := c.BucketHost()
	if err != nil {
		return nil, err
	}
	defer h.EndAsCrash() // It holds no lease.
	failed := func(op *core.Op) error {
		return c.Incidents.Explain(fmt.Errorf("read the incident files: %s does not answer, or refuses to %s", c.NameStore(op.Store), op.Kind))
	}
	list := incident.List(&h.Env)
	listing := h.Driver.Do(ctx, list)
	if listing.Outcome != core.OK {
		return nil, failed(&list)
	}
	for _, item := range listing.Items {
		read := core.ReadTail(core.Obj{Store: list.Store, Key: item.Key}, incident.MaxSize)
		switch reply := h.Driver.Do(ctx, read); reply.Outcome {
		case core.Absent: // An auditor has just made room.
		case core.OK, core.OutOfRange:
			all = append(all, IncidentFile{strings.TrimPrefix(item.Key, incident.Prefix), reply.Val})
		default:
			return nil, failed(&read)
		}
	}
	return all, nil
}
