package rollcall

import (
	"context"
	"errors"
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
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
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
