package rollcall

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/balancer/base"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const balancerName = "rollcall_weighted"

func init() {
	balancer.Register(holdingBuilder{base.NewBalancerBuilder(balancerName, pickerBuilder{}, base.Config{})})
}

// A backend is the attribute that links a resolved address to its endpoint.
type backend struct {
	view     *view
	endpoint *endpoint
}

type backendKey struct{}

type pickerBuilder struct{}

func (pickerBuilder) Build(info base.PickerBuildInfo) balancer.Picker {
	p := &picker{ready: map[*endpoint]balancer.SubConn{}}
	for connection, details := range info.ReadySCs {
		if b, ok := details.Address.Attributes.Value(backendKey{}).(backend); ok {
			p.view, p.ready[b.endpoint] = b.view, connection
		}
	}
	if p.view == nil {
		return base.NewErrPicker(balancer.ErrNoSubConnAvailable)
	}
	return p
}

// A picker draws from the view itself, because gRPC's copy of the list may still have an instance
// whose removal was acknowledged.
type picker struct {
	view  *view
	ready map[*endpoint]balancer.SubConn
}

func (p *picker) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	v := p.view
	call := callOf(info.Ctx)
	isReady := func(e *endpoint) bool { return p.ready[e] != nil }
	v.mu.Lock()
	defer v.mu.Unlock()
	var a *attempt
	switch {
	case call.failed == nil:
		if a = v.pick(isReady); a != nil {
			v.budget.recordRequest()
		}
	case call.hasOwnRetries:
		if a = v.pick(func(e *endpoint) bool { return isReady(e) && e != call.failed.endpoint }); a == nil {
			a = v.pick(isReady)
		}
	default:
		if a = call.failed.next(true, isReady); a == nil {
			return balancer.PickResult{}, call.err // A status ends the call.
		}
	}
	if a == nil {
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	call.endHold(v)
	a.reached()
	return balancer.PickResult{SubConn: p.ready[a.endpoint], Done: func(done balancer.DoneInfo) {
		a.record(grpcOutcome(done))
		a.release()
		// Without a response, this may be a transparent retry, which may use the same instance.
		if done.BytesReceived && status.Code(done.Err) == codes.Unavailable {
			v.mu.Lock()
			defer v.mu.Unlock()
			call.failed, call.err = a, done.Err
		}
	}}, nil
}

func grpcOutcome(done balancer.DoneInfo) outcome {
	if !done.BytesSent {
		return cancelled
	}
	switch status.Code(done.Err) {
	case codes.Canceled:
		return cancelled
	case codes.Unknown, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Internal,
		codes.Unavailable, codes.DataLoss:
		return failed
	}
	return succeeded
}

// A grpcCall links the attempts of a call, so that a retry goes to another instance. It is guarded
// by the view's lock.
type grpcCall struct {
	failed        *attempt
	err           error
	stopHolding   func() bool // Nil unless the call is held.
	hasOwnRetries bool        // The application's retry policy decides, and not the call policy.
}

type grpcCallKey struct{}

func callOf(ctx context.Context) *grpcCall {
	if call, ok := ctx.Value(grpcCallKey{}).(*grpcCall); ok {
		return call
	}
	return &grpcCall{} // A later interceptor has replaced the context.
}

func (m *methodConfigs) track(ctx context.Context, method string) context.Context {
	return context.WithValue(ctx, grpcCallKey{}, &grpcCall{hasOwnRetries: m.prepare(method).RetryPolicy != nil})
}

func (m *methodConfigs) trackUnary(
	ctx context.Context, method string, request, response any,
	channel *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	return invoke(m.track(ctx, method), method, request, response, channel, options...)
}

func (m *methodConfigs) trackStream(
	ctx context.Context, description *grpc.StreamDesc, channel *grpc.ClientConn,
	method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	return open(m.track(ctx, method), description, channel, method, options...)
}
