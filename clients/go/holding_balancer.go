package rollcall

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/connectivity"
)

// A phase of a channel changes with the epoch of its view, and for each new round of connections.
type phase struct {
	resolver     *serviceResolver
	epoch, round int
}

type phaseKey struct{}

type holdingBuilder struct{ balancer.Builder }

func (b holdingBuilder) Build(channel balancer.ClientConn, options balancer.BuildOptions) balancer.Balancer {
	h := &holdingBalancer{channel: channel}
	h.build = func(of *phaseChannel) balancer.Balancer { return b.Builder.Build(of, options) }
	h.start(phase{})
	return h
}

// A holdingBalancer holds gRPC calls during a wait. Each phase gets a new balancer, because one that
// has failed keeps failing calls until its new connections report a state. gRPC serializes all calls
// to balancers.
type holdingBalancer struct {
	balancer.Balancer
	current *phaseChannel
	channel balancer.ClientConn
	build   func(*phaseChannel) balancer.Balancer
}

func (h *holdingBalancer) start(p phase) {
	h.current = &phaseChannel{ClientConn: h.channel, phase: p}
	h.Balancer = h.build(h.current)
}

func (h *holdingBalancer) UpdateClientConnState(state balancer.ClientConnState) error {
	if p, _ := state.ResolverState.Attributes.Value(phaseKey{}).(phase); p != h.current.phase {
		h.current.isReplaced = true
		// Closes its connections once their calls have ended. The error is that the list is empty.
		_ = h.Balancer.UpdateClientConnState(balancer.ClientConnState{})
		h.Balancer.Close()
		h.start(p)
	}
	return h.Balancer.UpdateClientConnState(state)
}

func (*holdingBalancer) ExitIdle() {}

type phaseChannel struct {
	balancer.ClientConn
	phase      phase
	isReplaced bool
}

func (c *phaseChannel) UpdateState(state balancer.State) {
	if state.ConnectivityState == connectivity.TransientFailure && c.phase.resolver != nil {
		state.Picker = holdingPicker{state.Picker, c.phase, sync.OnceFunc(func() {
			time.AfterFunc(retryPause, func() { c.phase.resolver.reconnect(c.phase) })
		})}
	}
	if !c.isReplaced {
		c.ClientConn.UpdateState(state)
	}
}

// A holdingPicker replaces one that fails every call. gRPC keeps a call that gets
// ErrNoSubConnAvailable, within its deadline, and picks again when the picker changes.
type holdingPicker struct {
	failing balancer.Picker
	phase   phase
	// gRPC's own backoff could outlast the wait for a successor that is listed before it listens.
	reconnectSoon func()
}

func (p holdingPicker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	v, call := p.phase.resolver.view, callOf(info.Ctx)
	v.mu.Lock()
	defer v.mu.Unlock()
	result, err := p.failing.Pick(info)
	if v.epoch == p.phase.epoch && isRefused(err) {
		for _, e := range v.currentTable().endpoints {
			v.bridge(e)
		}
	}
	if v.wait == nil {
		call.endHold(v)
	}
	switch {
	case v.ctx.Err() != nil:
		return balancer.PickResult{}, ErrClosed
	case v.wait != nil:
		if !call.hold(info.Ctx, v) {
			return balancer.PickResult{}, v.noInstanceError()
		}
		if len(v.healthy) > 0 {
			p.reconnectSoon()
		}
	case v.epoch != p.phase.epoch:
	case v.healthy != nil && len(v.currentTable().endpoints) == 0:
		return balancer.PickResult{}, v.noInstanceError()
	default:
		return result, err
	}
	return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
}

// hold counts the call as held, unless too many are. It requires the lock, as does endHold.
func (c *grpcCall) hold(ctx context.Context, v *view) bool {
	if c.stopHolding == nil && v.held() < maxHeld {
		v.heldCalls++
		c.stopHolding = context.AfterFunc(ctx, func() {
			v.mu.Lock()
			defer v.mu.Unlock()
			c.endHold(v)
		})
	}
	return c.stopHolding != nil
}

func (c *grpcCall) endHold(v *view) {
	if c.stopHolding != nil {
		c.stopHolding()
		c.stopHolding = nil
		v.heldCalls--
	}
}
