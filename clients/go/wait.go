package rollcall

import (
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

// A wait lasts from the departure or crash of the last healthy instance until a successor is listed,
// or its restart timeout has passed. Requests are held meanwhile. The view's lock guards it.
type wait struct {
	held  int
	timer *time.Timer
	until time.Time
	ended chan struct{}
}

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
// It does so once, until e has accepted again. It requires the lock, as do startWait and endWait.
func (v *view) bridge(e *endpoint) {
	if v.wait == nil && e.acceptedIn > v.epoch && v.healthy[e.ID] == e {
		v.startWait(min(v.restartTimeoutOf(e.Metadata), bridgeTimeout))
		v.notify()
	}
}

// startWait starts a wait, or gives a bridge its new timeout.
func (v *view) startWait(timeout time.Duration) {
	if timeout == 0 {
		return
	}
	if v.wait != nil {
		v.wait.until = time.Now().Add(timeout)
		v.wait.timer.Reset(timeout)
		return
	}
	w := &wait{until: time.Now().Add(timeout), ended: make(chan struct{})}
	w.timer = time.AfterFunc(timeout, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.wait == w && time.Until(w.until) <= 0 {
			v.endWait()
			v.notify()
		}
	})
	v.wait = w
}

func (v *view) endWait() {
	if w := v.wait; w != nil {
		w.timer.Stop()
		close(w.ended)
		v.wait = nil
		v.epoch++
	}
}

// Held returns the number of requests that wait for the successor of the last instance, at most
// 10,000. It includes those of transports and channels with an equal query. See [WithRestartTimeout].
func (s *Service) Held() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wait == nil {
		return 0
	}
	return s.wait.held
}

// awaitSuccessor holds a request while a wait is on, and then starts an attempt on any instance.
func (s *Service) awaitSuccessor(ctx context.Context) (*attempt, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := s.wait; w != nil; w = s.wait {
		if w.held == maxHeld {
			return nil, s.noInstanceError()
		}
		w.held++
		s.mu.Unlock()
		select {
		case <-w.ended:
		case <-ctx.Done():
		case <-s.closed:
		case <-s.ctx.Done():
		}
		s.mu.Lock()
		w.held--
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w", s.noInstanceError(), ctx.Err())
		} else if s.ctx.Err() != nil || isClosed(s.closed) {
			return nil, ErrClosed
		}
	}
	if a := s.pick(anyEndpoint); a != nil {
		return a, nil
	}
	return nil, s.noInstanceError()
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
	isRestart := s.wait != nil || s.epoch != last.epoch
	s.mu.Unlock()
	if !isRestart || ctx.Err() != nil {
		return nil, err
	}
	return s.awaitSuccessor(ctx)
}
