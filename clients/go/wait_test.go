package rollcall

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

func putWith(id string, status wire.Status, condition string, metadata ...string) *wire.Change {
	change := put(id, 1)
	change.Instance.Status, change.Instance.Condition = status, condition
	change.Instance.Metadata = map[string]string{}
	for at := 0; at < len(metadata); at += 2 {
		change.Instance.Metadata[metadata[at]] = metadata[at+1]
	}
	return change
}

func restarting(id, ms string) *wire.Change {
	return putWith(id, wire.Status_HEALTHY, "", restartTimeoutKey, ms)
}

func removal(id, reason string) *wire.Change {
	return &wire.Change{Kind: wire.Change_REMOVE, Instance: &wire.Instance{InstanceId: id}, Reason: reason}
}

func TestOnlyADepartureOrCrashOfTheLastInstanceStartsAWait(t *testing.T) {
	type changes = []*wire.Change
	a, left := restarting("a", "60000"), removal("a", "deregistered")
	for name, c := range map[string]struct {
		state, changes changes
		waits          bool
	}{
		"deregistration":    {changes{a}, changes{left}, true},
		"own reason":        {changes{a}, changes{removal("a", "deployment")}, true},
		"drain":             {changes{a}, changes{putWith("a", wire.Status_DRAINING, "draining")}, true},
		"drain on old node": {changes{a}, changes{putWith("a", wire.Status_DRAINING, "")}, true},
		"largest timeout":   {changes{a, put("b", 2)}, changes{left, removal("b", "")}, true},
		"maintenance":       {changes{a}, changes{putWith("a", wire.Status_DRAINING, "maintenance")}, false},
		"failed check":      {changes{a}, changes{putWith("a", wire.Status_UNHEALTHY, "failing"), left}, false},
		"expiry":            {changes{a}, changes{removal("a", "ttl_expired")}, false},
		"reused address":    {changes{a}, changes{removal("a", "address_reused")}, false},
		"another instance":  {changes{a, put("b", 2)}, changes{left}, false},
		"never listed":      {nil, changes{a, left}, false},
		"default":           {changes{put("a", 1)}, changes{left}, true},
		"timeout 0":         {changes{restarting("a", "0")}, changes{left}, false},
		"last resort":       {changes{putWith("a", wire.Status_HEALTHY, "last_resort", restartTimeoutKey, "60000")}, changes{left}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService()
			s.apply(true, c.state)
			s.apply(false, c.changes)
			want(t, s.wait != nil, c.waits)
		})
	}
}

func TestCrashStartsAWaitOfAtMostTenSeconds(t *testing.T) {
	for _, crash := range []*wire.Change{putWith("a", wire.Status_UNHEALTHY, "crashed"), removal("a", "crashed: exit code 1")} {
		for first, timeout := range map[*wire.Change]time.Duration{
			put("a", 1): 10 * time.Second, restarting("a", "3000"): 3 * time.Second, restarting("a", "0"): 0,
			putWith("a", wire.Status_HEALTHY, "last_resort"): 10 * time.Second,
		} {
			s := newService()
			s.apply(true, []*wire.Change{first})
			want(t, s.waitAfter(crash, s.healthy["a"]), timeout)
			s.healthy["a"].breaker.open(time.Now(), 0)
			s.apply(false, []*wire.Change{crash})
			want(t, s.wait != nil, timeout > 0)
			s.apply(false, []*wire.Change{first})
			want(t, s.healthy["a"].breaker.isOpen(), false)
		}
	}
}

func TestRefusalIsBridgedOnceUntilAConnectionIsAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService()
		s.apply(true, []*wire.Change{put("a", 1)})
		isHeldAfter := func(cause error) bool {
			began := time.Now()
			err := s.Do(t.Context(), func(context.Context, Instance) error {
				if cause == nil {
					return nil
				}
				return &net.OpError{Op: "dial", Err: cause}
			})
			want(t, errors.Is(err, cause), true)
			return time.Since(began) >= bridgeTimeout
		}
		for range 2 {
			want(t, isHeldAfter(syscall.ECONNREFUSED), true)
			want(t, isHeldAfter(syscall.ECONNREFUSED), false)
			isHeldAfter(nil)
		}
		want(t, isHeldAfter(syscall.EHOSTUNREACH), false)
		want(t, isHeldAfter(syscall.ECONNREFUSED), false)
	})
}

func TestBridgeBecomesTheWaitOfACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newService()
		apply := func(change *wire.Change) {
			synctest.Wait()
			s.mu.Lock()
			defer s.mu.Unlock()
			s.apply(false, []*wire.Change{change})
		}
		s.apply(true, []*wire.Change{put("a", 1), put("b", 2)})
		for range 100 {
			_ = s.Do(t.Context(), func(context.Context, Instance) error { return nil })
		}
		began, result := time.Now(), make(chan error)
		go func() {
			result <- s.Do(t.Context(), func(context.Context, Instance) error {
				return &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			})
		}()
		apply(removal("a", "crashed"))
		apply(removal("b", "crashed"))
		want(t, errors.Is(<-result, ErrNoInstance), true)
		want(t, time.Since(began), maxCrashTimeout)
	})
}

func TestResetStartsAWaitUnlessTheStateWasLost(t *testing.T) {
	for _, isLost := range []bool{false, true} {
		s := newService()
		s.apply(true, []*wire.Change{restarting("a", "60000")})
		s.isLost = isLost
		s.apply(true, nil)
		want(t, s.wait == nil, isLost)
	}
}

func TestInvalidRestartTimeoutIsZero(t *testing.T) {
	for _, value := range []string{"", "10s", "-1", "+1", " 1", "1.5", "1e3", "3600001", "99999999999"} {
		want(t, newService().restartTimeoutOf(map[string]string{restartTimeoutKey: value}), 30*time.Second)
	}
	want(t, newService().restartTimeoutOf(map[string]string{restartTimeoutKey: "3600000"}), time.Hour)
}

func TestHeldRequestsAreLimited(t *testing.T) {
	s := newService()
	s.apply(true, []*wire.Change{restarting("a", "600000")})
	s.apply(true, nil)
	results := make(chan error)
	for range maxHeld + 1 {
		go func() { results <- s.Do(context.Background(), func(context.Context, Instance) error { return nil }) }()
	}
	want(t, errors.Is(<-results, ErrNoInstance), true)
	want(t, s.Held(), maxHeld)
	s.Close()
	for range maxHeld {
		want(t, <-results, ErrClosed)
	}
	want(t, s.Held(), 0)
}
