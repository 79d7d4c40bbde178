package rollcall

import (
	"container/list"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

const (
	restartTimeoutKey     = "rollcall.restart-timeout-ms"
	maxRestartTimeout     = time.Hour
	defaultRestartTimeout = 30 * time.Second
	maxHeld               = 10_000
	// A crashed program may never return.
	maxCrashTimeout = 10 * time.Second
	// Covers the time from a crash until the watch reports it.
	bridgeTimeout = time.Second
)

var failureReasons = []string{"ttl_expired", "silent", "checks_failed", "address_reused", "demoted"}

// A wait lasts from the departure or crash of the last healthy instance until a successor has taken
// the held requests, or the restart timeout has passed. The view's lock guards it.
type wait struct{ timer *time.Timer }

// waitAfter returns the timeout of the wait that the change justifies, which has taken e out of rotation.
func (v *view) waitAfter(change *wire.Change, e *endpoint) time.Duration {
	code, _, _ := strings.Cut(change.Reason, ": ")
	switch {
	case change.Instance.GetCondition() == "crashed", change.Kind != wire.Change_PUT && code == "crashed":
		return min(v.restartTimeoutOf(e.Metadata), maxCrashTimeout)
	case isDeparture(change) && !e.lastResort:
		return v.restartTimeoutOf(e.Metadata)
	}
	return 0
}

// isDeparture reports whether the change takes a healthy instance out of rotation on purpose.
func isDeparture(change *wire.Change) bool {
	record := change.Instance
	if change.Kind != wire.Change_PUT {
		return !slices.Contains(failureReasons, change.Reason)
	}
	return record.Condition == "draining" ||
		(record.Condition == "" && record.Status == wire.Status_DRAINING && !record.Maintenance)
}

// restartTimeoutOf ignores an invalid value, which a stored record may have.
func (v *view) restartTimeoutOf(metadata map[string]string) time.Duration {
	ms, err := strconv.ParseUint(metadata[restartTimeoutKey], 10, 32)
	if timeout := milliseconds(uint32(ms)); err == nil && timeout <= maxRestartTimeout {
		return timeout
	} else if v.noDefaultWait {
		return 0
	}
	return defaultRestartTimeout
}

// bridge starts a short wait after e has refused a connection, because it may have crashed just now.
// It does so once, until e has accepted again. It requires the lock, as do the next four methods.
func (v *view) bridge(e *endpoint) {
	timeout := min(v.restartTimeoutOf(e.Metadata), bridgeTimeout)
	if v.wait == nil && timeout > 0 && !e.hasRefused && v.healthy[e.ID] == e {
		v.startWait(timeout)
		v.notify()
	}
	e.hasRefused = true
}

// startWait replaces a wait that is on.
func (v *view) startWait(timeout time.Duration) {
	if timeout == 0 || v.ctx.Err() != nil {
		v.expireWait()
		return
	}
	if v.wait != nil {
		v.wait.timer.Stop()
	}
	w := &wait{}
	w.timer = time.AfterFunc(timeout, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.wait == w {
			v.expireWait()
			v.notify()
		}
	})
	v.wait = w
	v.epoch++
}

// expireWait leaves the held requests to their turns if there is an instance.
func (v *view) expireWait() {
	if v.wait != nil {
		v.wait.timer.Stop()
		v.wait = nil
		v.epoch++
	}
	if len(v.healthy) == 0 {
		v.queue.releaseAll()
	}
}

// reached follows the acceptance of a request. It ends the wait unless other requests are left.
func (a *attempt) reached() {
	v := a.view
	a.endpoint.hasRefused = false
	a.turn.end()
	if v.wait != nil && v.wait == a.wait && len(v.healthy) > 0 && v.held()+len(v.queue.turns) == 0 {
		v.wait.timer.Stop()
		v.wait = nil
	}
}

func (v *view) held() int { return v.queue.len() + v.heldCalls }

// Held returns the number of requests that wait for the successor of the last instance, at most
// 10,000. It includes those of transports and channels with an equal query. See [WithRestartTimeout].
func (s *Service) Held() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held()
}

// awaitSuccessor holds a request in a list of the queue while a wait is on, and then starts an
// attempt on any instance.
func (s *Service) awaitSuccessor(ctx context.Context, in *list.List) (*attempt, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		t, err := s.hold(ctx, in)
		if err != nil {
			t.end()
			return nil, err
		}
		if a := s.pick(anyEndpoint); a != nil {
			a.turn = t
			return a, nil
		}
		if s.wait == nil {
			return nil, s.noInstanceError()
		}
		// The successor has left already.
		in = &s.queue.tried
	}
}

// hold requires the lock, and releases it while the request is held.
func (s *Service) hold(ctx context.Context, in *list.List) (t *turn, err error) {
	if s.wait != nil {
		if s.held() >= maxHeld {
			return nil, s.noInstanceError()
		}
		released := make(chan *turn, 1)
		entry := in.PushBack(released)
		s.giveTurns()
		s.mu.Unlock()
		select {
		case t = <-released:
		case <-ctx.Done():
		case <-s.closed:
		case <-s.ctx.Done():
		}
		s.mu.Lock()
		if in.Remove(entry); len(released) > 0 {
			t = <-released
		}
	}
	if ctx.Err() != nil {
		return t, fmt.Errorf("%w: %w", s.noInstanceError(), ctx.Err())
	} else if s.ctx.Err() != nil || isClosed(s.closed) {
		return t, ErrClosed
	}
	return t, nil
}

// isRefused reads the text, because gRPC keeps no more of the error. It also covers Windows.
func isRefused(err error) bool { return err != nil && strings.Contains(err.Error(), "refused") }

// retryOnSuccessor continues an unsent request that has no other instance to try. It returns err
// unless the service has restarted since the attempt, which must be released, or is restarting.
func (s *Service) retryOnSuccessor(ctx context.Context, last *attempt, err error) (*attempt, error) {
	s.mu.Lock()
	if isRefused(err) && last.epoch == s.epoch {
		s.bridge(last.endpoint)
	}
	last.noteRefusal()
	isRestart := s.wait != nil || (last.wait == nil && s.epoch != last.epoch)
	s.mu.Unlock()
	if !isRestart || ctx.Err() != nil {
		return nil, err
	}
	return s.awaitSuccessor(ctx, &s.queue.tried)
}
