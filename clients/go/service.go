package rollcall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

// A Query selects the healthy instances of a service. All fields that are set must match.
type Query struct {
	Service               string
	Version, Region, Zone string
	Tags                  []string
	Metadata              map[string]string
	// Port selects the instances that have this named port, and makes it their [Instance.Port].
	Port string
}

// key is the same for equal queries. It also names their entry in the cache file.
func (q Query) key(namespace string) string {
	fields := []string{namespace, q.Service, q.Version, q.Region, q.Zone, q.Port}
	return fmt.Sprintf("go %q %q %q", fields, slices.Sorted(slices.Values(q.Tags)), q.Metadata)
}

// A Service is a local list of healthy instances. It keeps its contents while the registry is
// unavailable. The maps and slices in its instances are shared, and must not be modified.
type Service struct {
	*view
	closed chan struct{}
	close  func()
}

// Watch starts to watch a service in the background. Equal queries share one stream and their
// circuit breakers.
func (c *Client) Watch(query Query) *Service {
	key := query.key(c.namespace)
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.views[key]
	if v == nil {
		v = newView(c.watchCtx, c.namespace, query)
		v.healthyOnly, v.noDefaultWait = c.healthyOnly, c.noDefaultWait
		c.views[key] = v
		// A wait depends on why an instance is not healthy, so the view filters by status.
		w := &watch{client: c, view: v, selector: &wire.Selector{
			Namespace: c.namespace, Services: []string{query.Service},
			Version: query.Version, Region: query.Region, Zone: query.Zone,
			Tags: slices.Clone(query.Tags), Metadata: maps.Clone(query.Metadata),
		}}
		if c.watchCtx.Err() == nil {
			c.watches.Go(w.run)
		}
	}
	v.users++
	s := &Service{view: v, closed: make(chan struct{})}
	s.close = sync.OnceFunc(func() {
		close(s.closed)
		c.mu.Lock()
		defer c.mu.Unlock()
		if v.users--; v.users == 0 {
			delete(c.views, key)
			v.stop()
		}
	})
	return s
}

// Close ends the watch, unless another Service shares it. Drains do not wait for the requests of a
// watch that has ended.
func (s *Service) Close() { s.close() }

// Instances returns the list, sorted by ID. It blocks only until the first list has arrived.
func (s *Service) Instances(ctx context.Context) (instances []Instance, err error) {
	err = s.await(ctx, func(t *table) bool {
		instances = t.instances()
		return true
	})
	return instances, err
}

// Ready waits until the service has an instance. If ctx ends first, the error has the reason.
func (s *Service) Ready(ctx context.Context) error {
	var reason error
	err := s.await(ctx, func(t *table) bool {
		reason = s.noInstanceError()
		return len(t.endpoints) > 0
	})
	if err == nil || err != ctx.Err() {
		return err
	}
	return fmt.Errorf("%w: %w", cmp.Or(reason, fmt.Errorf("rollcall: watch %s: no response", s.name)), err)
}

// Updates yields the list, and then the latest list after each change. It ends with an error when
// ctx ends, the service is closed, or the registry rejects the watch before the first list.
func (s *Service) Updates(ctx context.Context) iter.Seq2[[]Instance, error] {
	return func(yield func([]Instance, error) bool) {
		var last *table
		var instances []Instance
		isNew := func(t *table) bool {
			if t == last {
				return false
			}
			last, instances = t, t.instances()
			return true
		}
		for {
			if err := cmp.Or(ctx.Err(), s.await(ctx, isNew)); err != nil {
				yield(nil, err)
				return
			}
			if !yield(instances, nil) {
				return
			}
		}
	}
}

// Confirmed returns when the list was last known to be current; zero before the first list.
func (s *Service) Confirmed() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.confirmed
}

// Pick draws an instance by weight, or returns [ErrNoInstance]. It blocks only until the first list
// has arrived. Call done when the request has finished: a drain of the instance waits for that.
// Pick does not learn of failures, and does not wait for a successor; [Service.Do] does.
func (s *Service) Pick(ctx context.Context) (instance Instance, done func(), err error) {
	a, err := s.firstAttempt(ctx)
	if err != nil {
		return Instance{}, nil, err
	}
	return a.instance, a.release, nil
}

// Do calls request with an instance, for protocols other than HTTP and gRPC. It applies the call
// policy's timeout, and a drain waits for it. An error counts against the instance's circuit
// breaker. If that error is from dialing the instance, Do calls request again with another one, so
// request must not dial after it has sent something. While the last instance restarts, Do waits for
// its successor: see [WithRestartTimeout].
func (s *Service) Do(ctx context.Context, request func(context.Context, Instance) error) error {
	ctx, cancel, a, err := s.begin(ctx)
	defer cancel()
	for a != nil {
		func(current *attempt) {
			defer current.release()
			err, a = request(current.traceTurn(ctx), current.instance), nil
			result := current.outcomeOf(ctx, err)
			if current.record(result); result != unreachable {
				return
			}
			if a = current.retry(ctx, false); a == nil {
				current.release()
				a, err = s.retryOnSuccessor(ctx, current, err)
			}
		}(a)
	}
	return err
}

// begin starts a request under the timeout of the call policy, which includes the time that it is held.
func (s *Service) begin(ctx context.Context) (context.Context, context.CancelFunc, *attempt, error) {
	a, err := s.firstAttempt(ctx)
	ctx, cancel := s.withTimeout(ctx)
	if errors.Is(err, ErrNoInstance) {
		a, err = s.awaitSuccessor(ctx, &s.queue.untried)
	}
	return ctx, cancel, a, err
}

func (s *Service) firstAttempt(ctx context.Context) (a *attempt, err error) {
	awaitErr := s.await(ctx, func(*table) bool {
		s.budget.recordRequest()
		if a = s.pick(anyEndpoint); a == nil {
			err = s.noInstanceError()
		}
		return true
	})
	return a, cmp.Or(awaitErr, err)
}

// await calls accept with the lock held, for each list until it returns true.
func (s *Service) await(ctx context.Context, accept func(*table) bool) error {
	for s.ctx.Err() == nil && !isClosed(s.closed) {
		s.mu.Lock()
		hasList, err, changed := s.healthy != nil, s.err, s.changed
		accepted := hasList && accept(s.currentTable())
		s.mu.Unlock()
		if accepted {
			return nil
		}
		if !hasList && isRejection(err) {
			return fmt.Errorf("rollcall: watch %s: %w", s.name, err)
		}
		select {
		case <-changed:
		case <-s.closed:
		case <-s.ctx.Done():
		case <-ctx.Done():
			if err == nil {
				return ctx.Err()
			}
			return fmt.Errorf("rollcall: watch %s: %w (last attempt: %w)", s.name, ctx.Err(), err)
		}
	}
	return ErrClosed
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}
