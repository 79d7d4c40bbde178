package rollcall

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

// A route sends HTTP requests to the instances of one service.
type route struct {
	service   *Service
	instances http.RoundTripper
	used      time.Time

	mu    sync.Mutex
	epoch int // Of the pooled connections.
}

func (r *route) roundTrip(request *http.Request) (*http.Response, error) {
	ctx, cancel, a, err := r.service.begin(request.Context())
	if err != nil {
		cancel()
		closeBody(request)
		return nil, err
	}
	body := request.Body
	var stream *streamedBody
	if body != nil && body != http.NoBody && request.GetBody == nil {
		stream = &streamedBody{source: body}
		body = stream
		defer stream.commit()
	}
	mayResend := stream == nil && isIdempotent(request)
	for {
		attemptCtx, endAttempt := a.limitConnect(ctx)
		response, wasSent, err := r.send(attemptCtx, a, request, body)
		isUnavailable := err != nil ||
			(response.StatusCode >= http.StatusBadGateway && response.StatusCode <= http.StatusGatewayTimeout)
		var next *attempt
		isUnsent := !wasSent && (stream == nil || stream.isUnread())
		if isUnavailable && (mayResend || isUnsent) {
			next = a.retry(ctx, wasSent)
		}
		if next == nil && err == nil {
			response.Request = request
			trackBody(ctx, func() { endAttempt(nil); cancel() }, a, response)
			return response, nil
		}
		if err == nil && response.Body != nil {
			_ = response.Body.Close()
		}
		endAttempt(nil)
		if a.release(); next == nil && isUnsent {
			next, err = r.service.retryOnSuccessor(ctx, a, err)
		}
		if a = next; a == nil {
			cancel()
			return nil, err
		}
		if stream != nil {
			stream.reopen()
		} else if request.GetBody != nil {
			if body, err = request.GetBody(); err != nil {
				a.release()
				cancel()
				return nil, err
			}
		}
	}
}

// send makes one attempt. wasSent is false only if the instance cannot have processed it.
func (r *route) send(
	ctx context.Context, a *attempt, request *http.Request, body io.ReadCloser,
) (response *http.Response, wasSent bool, err error) {
	r.closeConnectionsBefore(a.epoch)
	var isTraced, isConnected atomic.Bool
	routed := request.Clone(httptrace.WithClientTrace(a.traceTurn(ctx), &httptrace.ClientTrace{
		GetConn: func(string) {
			isTraced.Store(true)
			// net/http takes a second connection only if it is safe to repeat the request.
			if _, ok := r.instances.(*http.Transport); ok {
				isConnected.Store(false)
			}
		},
		GotConn: func(httptrace.GotConnInfo) { isConnected.Store(true) },
	}))
	routed.URL.Host, routed.Host, routed.Body = a.instance.Addr(), cmp.Or(request.Host, request.URL.Host), body
	response, err = r.instances.RoundTrip(routed)
	if err == nil && response.StatusCode >= 500 && response.StatusCode != http.StatusNotImplemented {
		a.record(serverError)
	} else {
		a.record(a.outcomeOf(ctx, err))
	}
	return response, err == nil || !isTraced.Load() || isConnected.Load(), err
}

// closeConnectionsBefore keeps a request for a successor from a connection to its predecessor, which
// may have had the same address.
func (r *route) closeConnectionsBefore(epoch int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.epoch < epoch {
		r.epoch = epoch
		closeIdle(r.instances)
	}
}

func isIdempotent(request *http.Request) bool {
	switch request.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodPut, http.MethodDelete:
		return true
	}
	_, hasKey := request.Header["Idempotency-Key"]
	return hasKey
}
