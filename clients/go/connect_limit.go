package rollcall

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync"
	"time"
)

const connectLimit = 500 * time.Millisecond

var errSlowConnect = errors.New("rollcall: the instance did not accept a connection in time")

// limitConnect ends ctx with errSlowConnect if a TCP connection takes so long that the request is
// better off at another instance. It observes the dialer, which stays the application's.
func (a *attempt) limitConnect(parent context.Context) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	var decided sync.Once
	onConnected := func() { decided.Do(func() {}) }
	return httptrace.WithClientTrace(context.WithValue(ctx, attemptKey{}, ctx), &httptrace.ClientTrace{
		ConnectStart: func(_, _ string) {
			limit := connectLimit
			if deadline, ok := ctx.Deadline(); ok {
				limit = min(limit, time.Until(deadline)/2)
			}
			time.AfterFunc(limit, func() {
				decided.Do(func() {
					if a.hasAlternative() {
						cancel(errSlowConnect)
					}
				})
			})
		},
		ConnectDone: func(_, _ string, err error) {
			if err == nil {
				onConnected()
			}
		},
		GotConn: func(httptrace.GotConnInfo) { onConnected() },
	}), cancel
}

type attemptKey struct{}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// endSlowDials ends a dial that limitConnect has abandoned. net/http would let it go on, and count
// it against MaxConnsPerHost.
func endSlowDials(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if attempt, ok := ctx.Value(attemptKey{}).(context.Context); ok {
			// A dialer may tie its connection to ctx, so a dial that succeeds does not cancel it.
			var cancel context.CancelCauseFunc
			ctx, cancel = context.WithCancelCause(ctx)
			defer context.AfterFunc(attempt, func() {
				if context.Cause(attempt) == errSlowConnect {
					cancel(errSlowConnect)
				}
			})()
		}
		return dial(ctx, network, address)
	}
}
