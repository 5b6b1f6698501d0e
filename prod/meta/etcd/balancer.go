package etcd

import (
	"context"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// balancerName is the gRPC policy that goes round robin over the members that a call's route allows.
const balancerName = "nova_etcd_members"

func init() {
	balancer.Register(balancerBuilder{base.NewBalancerBuilder(balancerName, pickerBuilder{}, base.Config{})})
}

// route narrows the addresses of the connected members to those that a call may use. It must not
// modify its argument.
type route func(connected []string) []string

type routeKey struct{}

func withRoute(ctx context.Context, r route) context.Context {
	return context.WithValue(ctx, routeKey{}, r)
}

type balancerBuilder struct{ balancer.Builder }

func (b balancerBuilder) Build(cc balancer.ClientConn, o balancer.BuildOptions) balancer.Balancer {
	return endpointBalancer{b.Builder.Build(cc, o)}
}

// endpointBalancer adapts gRPC's base balancer, which reads addresses, to etcd's resolver, which
// reports endpoints.
type endpointBalancer struct{ balancer.Balancer }

func (b endpointBalancer) UpdateClientConnState(s balancer.ClientConnState) error {
	s.ResolverState.Addresses = nil
	for _, e := range s.ResolverState.Endpoints {
		s.ResolverState.Addresses = append(s.ResolverState.Addresses, e.Addresses...)
	}
	return b.Balancer.UpdateClientConnState(s)
}

type pickerBuilder struct{}

func (pickerBuilder) Build(info base.PickerBuildInfo) balancer.Picker {
	if len(info.ReadySCs) == 0 {
		return base.NewErrPicker(balancer.ErrNoSubConnAvailable)
	}
	p := &picker{}
	for conn, about := range info.ReadySCs {
		p.conns, p.addresses = append(p.conns, conn), append(p.addresses, about.Address.Addr)
	}
	return p
}

type picker struct {
	conns     []balancer.SubConn
	addresses []string // of conns
	picks     atomic.Uint64
}

func (p *picker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	allowed := p.addresses
	if narrow, ok := info.Ctx.Value(routeKey{}).(route); ok {
		allowed = narrow(allowed)
	}
	if len(allowed) == 0 {
		return balancer.PickResult{}, status.Error(codes.Unavailable, "not connected")
	}
	address := allowed[p.picks.Add(1)%uint64(len(allowed))]
	return balancer.PickResult{SubConn: p.conns[slices.Index(p.addresses, address)]}, nil
}
