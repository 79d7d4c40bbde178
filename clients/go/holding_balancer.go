package rollcall

import (
	"context"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/connectivity"
)

// A phase of a view changes when a wait starts or ends.
type phase struct {
	view  *view
	wait  *wait
	epoch int
}

type phaseKey struct{}

// phase requires the lock.
func (v *view) phase() phase { return phase{v, v.wait, v.epoch} }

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
	if state.ConnectivityState == connectivity.TransientFailure && c.phase.view != nil {
		state.Picker = holdingPicker{state.Picker, c.phase}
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
}

func (p holdingPicker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	v, call := p.phase.view, callOf(info.Ctx)
	v.mu.Lock()
	defer v.mu.Unlock()
	result, err := p.failing.Pick(info)
	if v.phase() == p.phase && isRefused(err) {
		for _, e := range v.currentTable().endpoints {
			v.bridge(e)
		}
	}
	switch w := v.wait; {
	case v.ctx.Err() != nil:
		return balancer.PickResult{}, ErrClosed
	case w != nil && call.heldIn != w:
		if w.held == maxHeld {
			return balancer.PickResult{}, v.noInstanceError()
		}
		w.held, call.heldIn = w.held+1, w
		context.AfterFunc(info.Ctx, func() {
			v.mu.Lock()
			defer v.mu.Unlock()
			w.held--
		})
	case w != nil || v.phase() != p.phase:
	case v.healthy != nil && len(v.currentTable().endpoints) == 0:
		return balancer.PickResult{}, v.noInstanceError()
	default:
		return result, err
	}
	return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
}
