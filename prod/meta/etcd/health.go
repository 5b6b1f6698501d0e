package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/status"

	"nova/prod/meta"
)

// healthWithin bounds what one member is waited for.
const healthWithin = 3 * time.Second

// Health asks every member of etcd how it fares, and writes nothing. A member that is known by
// the others alone, and is not reached, is left out if none of the others is reached at the
// address that it tells: from here, such addresses lead nowhere. The error says that no
// member answers.
func (d Database) Health(ctx context.Context) ([]meta.Member, error) {
	first, cancel := context.WithTimeout(ctx, healthWithin)
	defer cancel()
	h := healthCheck{client: d.Client, members: map[uint64]*meta.Member{}}
	addresses := d.Client.Endpoints()
	if len(addresses) == 0 {
		addresses = []string{""} // a server in this process
	}
	var all sync.WaitGroup
	var known *clientv3.MemberListResponse
	all.Go(func() { known, _ = d.Client.MemberList(first, clientv3.WithSerializable()) })
	for _, address := range addresses {
		all.Go(func() { h.ask(first, 0, address) })
	}
	all.Wait()
	if len(h.members) == 0 {
		return h.silent, fmt.Errorf("no member of etcd answers: %s", h.silent[0].Problem)
	}
	if known != nil {
		second, cancel := context.WithTimeout(ctx, healthWithin)
		defer cancel()
		h.askOthers(second, known.Members)
	}
	members := h.silent
	for _, m := range h.members {
		members = append(members, *m)
	}
	slices.SortFunc(members, func(a, b meta.Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address))
	})
	return members, nil
}

type healthCheck struct {
	client *clientv3.Client

	mu      sync.Mutex
	members map[uint64]*meta.Member // that answer
	silent  []meta.Member
}

// ask asks the member at an address.
func (h *healthCheck) ask(ctx context.Context, id uint64, address string) {
	r, err := h.client.Status(ctx, address)
	if address != "" && errors.Is(etcdError(err), rpctypes.ErrPermissionDenied) {
		r, err = h.identify(ctx, address)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.silent = append(h.silent, meta.Member{Name: fmt.Sprintf("%x", id), Address: address, Problem: plainError(err)})
		return
	}
	h.members[r.Header.MemberId] = &meta.Member{
		Name: fmt.Sprintf("%x", r.Header.MemberId), Address: address, Answers: true, Leads: r.Leader == r.Header.MemberId,
		Alarms: r.Errors, Bytes: r.DbSize, InUse: r.DbSizeInUse, Quota: r.DbSizeQuota,
	}
	if r.Version == meta.PebbleVersion {
		h.members[r.Header.MemberId].Engine = meta.PebbleVersion
	}
}

// identify returns a status with the member's id alone. Some releases of etcd give the full status
// only to root.
func (h *healthCheck) identify(ctx context.Context, address string) (*clientv3.StatusResponse, error) {
	conn, err := h.client.Dial(address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	r, err := etcdserverpb.NewClusterClient(conn).MemberList(ctx, &etcdserverpb.MemberListRequest{})
	return &clientv3.StatusResponse{Header: r.GetHeader()}, err
}

// askOthers names the members that answered, and asks those that the flags do not name.
func (h *healthCheck) askOthers(ctx context.Context, known []*etcdserverpb.Member) {
	visible := false
	var others []*etcdserverpb.Member
	for _, k := range known {
		m := h.members[k.ID]
		if m == nil {
			others = append(others, k)
			continue
		}
		m.Name = cmp.Or(k.Name, m.Name)
		visible = visible || slices.Contains(k.ClientURLs, m.Address)
	}
	named := h.silent
	h.silent = nil
	var all sync.WaitGroup
	for _, k := range others {
		if len(k.ClientURLs) > 0 {
			all.Go(func() { h.ask(ctx, k.ID, k.ClientURLs[0]) })
		}
	}
	all.Wait()
	for _, k := range others {
		if m := h.members[k.ID]; m != nil {
			m.Name = cmp.Or(k.Name, m.Name)
		}
		for i := range h.silent {
			if h.silent[i].Name == fmt.Sprintf("%x", k.ID) {
				h.silent[i].Name = cmp.Or(k.Name, h.silent[i].Name)
			}
		}
	}
	if !visible {
		h.silent = nil
	}
	for _, s := range named { // an address that is in the flags has to answer
		if !slices.ContainsFunc(h.silent, func(m meta.Member) bool { return m.Address == s.Address }) {
			s.Name = ""
			h.silent = append(h.silent, s)
		}
	}
}

// plainError is an error without the words of gRPC.
func plainError(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("no answer for %v", healthWithin)
	}
	if s, ok := status.FromError(err); ok {
		return s.Message()
	}
	return err.Error()
}
