package rollcall

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"time"
)

const defaultAttempts = 3

// An attempt is a request to one instance. It delays that instance's drain until it is released.
type attempt struct {
	view     *view
	endpoint *endpoint
	instance Instance // A copy, which needs no lock.
	tried    []target // By the earlier attempts of the request.
	began    time.Time
	epoch    int
	wait     *wait // During which it began.
	turn     *turn // Nil unless the request was held.

	isProbe, hasFailed, isUnreachable, isReleased bool
}

type outcome int

const (
	cancelled outcome = iota
	succeeded
	serverError // A response that counts as a failure.
	failed
	unreachable
)

// pick starts an attempt on an eligible endpoint, or returns nil. An endpoint with an open circuit
// breaker is the last resort. The caller holds the lock.
func (v *view) pick(eligible func(*endpoint) bool) *attempt {
	t, now := v.currentTable(), time.Now()
	e := t.draw(func(e *endpoint) bool { return e.breaker.allows(now) && eligible(e) })
	isProbe := e != nil && e.breaker.isOpen()
	if isProbe {
		e.breaker.probed = now
	} else if e == nil {
		if e = t.draw(eligible); e == nil {
			return nil
		}
	} else {
		e = v.balance(e, eligible)
	}
	v.inFlight[targetOf(e.Instance)]++
	return &attempt{view: v, endpoint: e, instance: e.Instance, began: now, epoch: v.epoch, wait: v.wait, isProbe: isProbe}
}

func anyEndpoint(*endpoint) bool { return true }

// draw chooses an eligible endpoint by weight.
func (t *table) draw(eligible func(*endpoint) bool) *endpoint {
	if len(t.endpoints) == 0 {
		return nil
	}
	first := t.drawAny()
	if eligible(first) {
		return first
	}
	return t.drawNear(first, eligible)
}

func (t *table) drawAny() *endpoint {
	at, _ := slices.BinarySearch(t.cumulative, 1+rand.Int64N(t.cumulative[len(t.cumulative)-1]))
	return t.endpoints[at]
}

// drawNear prefers the subset of first, so that a failure does not shift traffic to a canary.
func (t *table) drawNear(first *endpoint, eligible func(*endpoint) bool) *endpoint {
	if e := t.drawAmong(func(e *endpoint) bool { return e.subset == first.subset && eligible(e) }); e != nil {
		return e
	}
	return t.drawAmong(eligible)
}

// drawAmong uses rejection sampling, and scans the table only if few endpoints are eligible.
func (t *table) drawAmong(eligible func(*endpoint) bool) (chosen *endpoint) {
	const maxDraws = 32
	for range min(maxDraws, len(t.endpoints)) {
		if e := t.drawAny(); eligible(e) {
			return e
		}
	}
	var total int64
	for _, e := range t.endpoints {
		if weight := int64(e.Weight); weight > 0 && eligible(e) {
			if total += weight; rand.Int64N(total) < weight {
				chosen = e
			}
		}
	}
	return chosen
}

// retry starts the next attempt on another instance, or returns nil. A request that was not sent
// is exempt from the retry budget, and from a call policy with fewer attempts than the default.
func (a *attempt) retry(ctx context.Context, wasSent bool) *attempt {
	// http.Client enforces its timeout with a second timer, which may fire before that of ctx.
	if deadline, ok := ctx.Deadline(); ctx.Err() != nil || (ok && time.Until(deadline) <= 0) {
		return nil
	}
	a.view.mu.Lock()
	defer a.view.mu.Unlock()
	return a.next(wasSent, anyEndpoint)
}

// next requires the lock.
func (a *attempt) next(wasSent bool, eligible func(*endpoint) bool) *attempt {
	if !a.canRetry(wasSent, eligible) || (wasSent && !a.view.budget.take(time.Now())) {
		return nil
	}
	next := a.view.pick(a.untried(eligible))
	if next != nil {
		next.tried = append(slices.Clip(a.tried), targetOf(a.instance))
		a.noteRefusal()
	}
	return next
}

// noteRefusal requires the lock. It follows the decision about a bridge, which a concurrent request
// would otherwise miss.
func (a *attempt) noteRefusal() { a.endpoint.hasRefused = a.endpoint.hasRefused || a.isUnreachable }

// canRetry requires the lock.
func (a *attempt) canRetry(wasSent bool, eligible func(*endpoint) bool) bool {
	limit := cmp.Or(int(a.view.policy.GetMaxAttempts()), defaultAttempts)
	if !wasSent {
		limit = max(limit, defaultAttempts)
	}
	return len(a.tried)+1 < limit && slices.ContainsFunc(a.view.currentTable().endpoints, a.untried(eligible))
}

func (a *attempt) untried(eligible func(*endpoint) bool) func(*endpoint) bool {
	return func(e *endpoint) bool {
		t := targetOf(e.Instance)
		return eligible(e) && t != targetOf(a.instance) && !slices.Contains(a.tried, t)
	}
}

// hasAlternative reports whether an unsent request could move to an instance that is not known to fail.
func (a *attempt) hasAlternative() bool {
	a.view.mu.Lock()
	defer a.view.mu.Unlock()
	now := time.Now()
	return a.canRetry(false, func(e *endpoint) bool { return e.breaker.allows(now) })
}

func (a *attempt) outcomeOf(ctx context.Context, err error) outcome {
	op, isOp := errors.AsType[*net.OpError](err)
	switch {
	case err == nil:
		return succeeded
	case context.Cause(ctx) == errSlowConnect:
		return failed
	case ctx.Err() == context.Canceled:
		return cancelled
	case ctx.Err() == nil && isOp && op.Op == "dial":
		// A failure to reach something else is not a reason to retry.
		if to, ok := op.Addr.(*net.TCPAddr); !ok || to.Port == a.instance.Port {
			return unreachable
		}
	}
	return failed
}

// record updates the circuit breaker. A failure may follow a success, if the response is truncated.
func (a *attempt) record(result outcome) {
	v, b, now := a.view, &a.endpoint.breaker, time.Now()
	v.mu.Lock()
	defer v.mu.Unlock()
	if result == cancelled || a.hasFailed || a.isReleased {
		return
	}
	if a.isUnreachable = result == unreachable; result == succeeded || result == serverError {
		a.reached()
	} else {
		a.turn.fail()
	}
	if result == succeeded {
		b.recordSuccess(a.began, now)
		return
	}
	a.hasFailed = true
	v.dropIfRetained(a.endpoint)
	isOverLimit := b.recordFailure(now, v.policy.GetEjectionFailures())
	opens := a.isProbe
	if !b.isOpen() {
		opens = result == unreachable || (isOverLimit && v.currentTable().canEject())
	}
	if opens {
		b.open(now, milliseconds(v.policy.GetEjectionMs()))
	}
}

// canEject keeps half of the instances in use, because a shared dependency may be at fault.
func (t *table) canEject() bool {
	open := 0
	for _, e := range t.endpoints {
		if e.breaker.isOpen() {
			open++
		}
	}
	return open < len(t.endpoints)/2
}

func (a *attempt) release() {
	v, t := a.view, targetOf(a.instance)
	v.mu.Lock()
	defer v.mu.Unlock()
	if a.isReleased {
		return
	}
	a.turn.end()
	if a.isReleased = true; a.isProbe {
		a.endpoint.breaker.probed = time.Time{}
	}
	if v.inFlight[t]--; v.inFlight[t] == 0 {
		delete(v.inFlight, t)
		if !v.isHealthy(t) {
			v.notify()
		}
	}
}

// withTimeout applies the timeout of the call policy.
func (v *view) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if timeout := v.policy.GetTimeoutMs(); timeout > 0 {
		return context.WithTimeout(ctx, milliseconds(timeout))
	}
	return ctx, func() {}
}

// A retryBudget is a token bucket that allows retries for 20 % of requests, and 10 per second.
type retryBudget struct {
	tokens   float64
	refilled time.Time
}

func (b *retryBudget) recordRequest() { b.tokens = min(100, b.tokens+0.2) }

func (b *retryBudget) take(now time.Time) bool {
	const perSecond = 10
	b.tokens = max(b.tokens, min(perSecond, b.tokens+perSecond*now.Sub(b.refilled).Seconds()))
	if b.refilled = now; b.tokens < 1 {
		return false
	}
	b.tokens--
	return true
}

func milliseconds(n uint32) time.Duration { return time.Duration(n) * time.Millisecond }
