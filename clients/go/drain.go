package rollcall

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

const (
	// Also the time for which a node waits in one call.
	drainTimeout = 15 * time.Second
	// An unavailable registry must not use up the time that a supervisor allows for a shutdown.
	removalTimeout = 5 * time.Second
)

// Deregister removes the instance and drains it: it returns once every watcher has stopped using
// it. Keep serving until then. If ctx has no deadline, the limit is 15 s. A cancellation before the
// call is ignored, so the context of [os/signal.NotifyContext] can be passed after the signal.
//
// The error is [ErrDrainIncomplete] if only the wait failed. After any other error, the instance
// expires after its TTL at the latest. A fenced instance is left alone. If ctx ends before the
// removal, a later call or [Client.Close] completes it. Otherwise later calls return the same result.
func (r *Registration) Deregister(ctx context.Context) error {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(drainTimeout)
	}
	if ctx.Err() != nil {
		ctx = context.WithoutCancel(ctx)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	r.stop(ErrClosed)
	<-r.stopped
	r.deregisterMu.Lock()
	defer r.deregisterMu.Unlock()
	if r.isDeregistered {
		return r.deregisterErr
	}
	if err := r.deregister(ctx); err != nil && !isOtherGeneration(err) {
		err = fmt.Errorf("rollcall: deregister %s: %w", r.ID(), err)
		if ctx.Err() != nil && !errors.Is(err, ErrDrainIncomplete) {
			return err
		}
		r.deregisterErr = err
	}
	r.isDeregistered = true
	r.forget()
	return r.deregisterErr
}

func (r *Registration) forget() {
	r.client.mu.Lock()
	defer r.client.mu.Unlock()
	delete(r.client.registrations, r)
}

func (r *Registration) deregister(ctx context.Context) error {
	removalCtx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	if err := r.confirm(removalCtx); err != nil {
		return err
	}
	// Generation 0 would match the instance of any process.
	if r.Generation() == 0 || errors.Is(context.Cause(r.ctx), ErrFenced) {
		return nil
	}
	request := &wire.DeregisterRequest{
		Namespace: r.record.Namespace, InstanceId: r.ID(), Generation: r.Generation(), RequestId: r.deregisterID,
	}
	var response wire.DeregisterResponse
	call := &rpc{method: "Registry/Deregister", request: request, response: &response}
	// The removal is a call of its own, because a long wait would hide a frozen node.
	if err := r.client.nodes.call(removalCtx, call); err != nil {
		return err
	}
	request.Drain, call.timeout = &wire.Drain{}, drainTimeout+attemptTimeout
	blockers := ""
	for {
		if err := r.client.nodes.call(ctx, call); err != nil {
			// Not wrapped: the outcome of the removal is known.
			return fmt.Errorf("%w: %v%s", ErrDrainIncomplete, err, blockers)
		}
		if response.WatchersPending == 0 {
			return nil
		}
		if len(response.Blockers) > 0 {
			blockers = " (" + strings.Join(response.Blockers, "; ") + ")"
		}
		// A node that shuts down responds early.
		if !sleep(ctx, 250*time.Millisecond) {
			return fmt.Errorf("%w: %d pending%s", ErrDrainIncomplete, response.WatchersPending, blockers)
		}
	}
}
