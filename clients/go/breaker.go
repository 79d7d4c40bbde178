package rollcall

import (
	"cmp"
	"time"
)

// A breaker is the circuit breaker of one endpoint. The zero value is closed.
type breaker struct {
	opened   time.Time // Zero while closed.
	probed   time.Time // When the half-open probe began.
	cooldown time.Duration
	inARow   uint32
	window   *[10]bucket // Allocated on the first failure.
}

type bucket struct{ second, requests, failures int64 }

func (b *breaker) isOpen() bool { return !b.opened.IsZero() }

// allows admits one probe at a time, but a probe that never ends does not block the next.
func (b *breaker) allows(now time.Time) bool {
	return !b.isOpen() || now.Sub(cmp.Or(b.probed, b.opened)) >= b.cooldown
}

func (b *breaker) recordSuccess(began, now time.Time) {
	b.inARow = 0
	if b.isOpen() && began.After(b.opened) {
		*b = breaker{}
	} else if b.window != nil {
		b.count(now, 0)
	}
}

// recordFailure reports whether the limit of consecutive failures is reached. Without a limit, that
// is three, or more than a fifth of at least ten requests in 10 s.
func (b *breaker) recordFailure(now time.Time, limit uint32) bool {
	if b.inARow++; limit > 0 {
		return b.inARow >= limit
	}
	if b.window == nil {
		b.window = new([10]bucket)
	}
	b.count(now, 1)
	var requests, failures int64
	for _, one := range b.window {
		if now.Unix()-one.second < int64(len(b.window)) {
			requests, failures = requests+one.requests, failures+one.failures
		}
	}
	return b.inARow >= 3 || (requests >= 10 && 5*failures > requests)
}

func (b *breaker) count(now time.Time, failures int64) {
	one := &b.window[now.Unix()%int64(len(b.window))]
	if one.second != now.Unix() {
		*one = bucket{second: now.Unix()}
	}
	one.requests, one.failures = one.requests+1, one.failures+failures
}

func (b *breaker) open(now time.Time, firstCooldown time.Duration) {
	b.cooldown = max(min(2*b.cooldown, 5*time.Minute), cmp.Or(firstCooldown, 10*time.Second))
	b.opened, b.probed = now, time.Time{}
}
