package rollcall

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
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

// A Service is a local list of healthy instances. It keeps its contents while the registry is
// unavailable. The maps and slices in its instances are shared, and must not be modified.
type Service struct {
	name, port string
	ctx        context.Context
	stop       context.CancelFunc

	mu        sync.Mutex
	byID      map[string]Instance      // Nil before the first complete state.
	lost      map[string]time.Duration // How much longer to keep each instance that the registry has lost.
	table     *table                   // Built on demand, so that a burst of changes is sorted once.
	inFlight  map[target]int
	confirmed time.Time
	err       error         // The last failure of the watch.
	changed   chan struct{} // Closed and replaced when the list, err or an acknowledgement changes.
}

// Long enough for an instance to register again.
const lostTimeout = 30 * time.Second

// A target includes the address, because an ID may move while requests to it are in flight.
type target struct {
	id, host string
	port     int
}

func targetOf(i Instance) target { return target{i.ID, i.Host, i.Port} }

type table struct {
	instances  []Instance
	cumulative []int64 // The running total of the weights.
}

// Watch starts to watch a service in the background. Keep the result: each call opens a stream.
func (c *Client) Watch(query Query) *Service {
	s := &Service{name: query.Service, port: query.Port, inFlight: map[target]int{}, changed: make(chan struct{})}
	s.ctx, s.stop = context.WithCancel(c.watchCtx)
	w := &watch{client: c, service: s, selector: &wire.Selector{
		Namespace: c.namespace, Services: []string{query.Service}, HealthyOnly: true,
		Version: query.Version, Region: query.Region, Zone: query.Zone,
		Tags: slices.Clone(query.Tags), Metadata: maps.Clone(query.Metadata),
	}}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		s.stop()
	} else {
		c.watches.Go(w.run)
	}
	return s
}

// Close ends the watch. Drains no longer wait for its requests.
func (s *Service) Close() { s.stop() }

// Instances returns the list, sorted by ID. It blocks only until the first list has arrived.
func (s *Service) Instances(ctx context.Context) (instances []Instance, err error) {
	err = s.await(ctx, func(t *table) bool {
		instances = slices.Clone(t.instances)
		return true
	})
	return instances, err
}

// Ready waits until the service has an instance.
func (s *Service) Ready(ctx context.Context) error {
	return s.await(ctx, func(t *table) bool { return len(t.instances) > 0 })
}

// Updates yields the list, and then the latest list after each change. It ends with an error when
// ctx ends, the service is closed, or the registry rejects the watch before the first list.
func (s *Service) Updates(ctx context.Context) iter.Seq2[[]Instance, error] {
	return func(yield func([]Instance, error) bool) {
		var last *table
		isNew := func(t *table) bool {
			previous := last
			last = t
			return t != previous
		}
		for {
			if err := cmp.Or(ctx.Err(), s.await(ctx, isNew)); err != nil {
				yield(nil, err)
				return
			}
			if !yield(slices.Clone(last.instances), nil) {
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
func (s *Service) Pick(ctx context.Context) (instance Instance, done func(), err error) {
	err = s.await(ctx, func(t *table) bool {
		if n := len(t.instances); n > 0 {
			at, _ := slices.BinarySearch(t.cumulative, 1+rand.Int64N(t.cumulative[n-1]))
			instance = t.instances[at]
			picked := targetOf(instance)
			s.inFlight[picked]++
			done = sync.OnceFunc(func() { s.release(picked) })
		}
		return true
	})
	if err == nil && done == nil {
		err = fmt.Errorf("%w of %s", ErrNoInstance, s.name)
	}
	return instance, done, err
}

func (s *Service) release(t target) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inFlight[t]--; s.inFlight[t] == 0 {
		delete(s.inFlight, t)
		if !s.isListed(t) {
			s.notify()
		}
	}
}

// await calls accept with the lock held, for each list until it returns true.
func (s *Service) await(ctx context.Context, accept func(*table) bool) error {
	for s.ctx.Err() == nil {
		s.mu.Lock()
		hasList, err, changed := s.byID != nil, s.err, s.changed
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

// apply takes a complete state or the changes of one message. The caller holds the lock, as it
// does for the methods below.
func (s *Service) apply(reset bool, changes []*wire.Change) {
	if reset {
		before := s.byID
		s.byID = make(map[string]Instance, len(changes))
		for id := range s.lost {
			s.byID[id] = before[id]
		}
	}
	for _, change := range changes {
		instance := fromWire(change.Instance)
		delete(s.lost, instance.ID)
		if s.port != "" {
			instance.Port = instance.Ports[s.port]
		}
		if change.Kind == wire.Change_PUT && instance.Port != 0 {
			s.byID[instance.ID] = instance
		} else {
			delete(s.byID, instance.ID)
		}
	}
	s.table = nil
	s.notify()
}

// markLost keeps the instances that the next complete state lacks, because it comes from a
// registry that has lost its state.
func (s *Service) markLost() {
	s.lost = make(map[string]time.Duration, len(s.byID))
	for id := range s.byID {
		s.lost[id] = lostTimeout
	}
}

func (s *Service) ageLost(elapsed time.Duration) {
	for id := range s.lost {
		if s.lost[id] -= elapsed; s.lost[id] <= 0 {
			s.dropIfLost(id)
		}
	}
}

func (s *Service) dropIfLost(id string) {
	if _, ok := s.lost[id]; ok {
		delete(s.lost, id)
		delete(s.byID, id)
		s.table = nil
		s.notify()
	}
}

func (s *Service) currentTable() *table {
	if s.table == nil {
		s.table = &table{}
		var total int64
		for _, id := range slices.Sorted(maps.Keys(s.byID)) {
			total += int64(s.byID[id].Weight)
			s.table.instances = append(s.table.instances, s.byID[id])
			s.table.cumulative = append(s.table.cumulative, total)
		}
	}
	return s.table
}

// acknowledgement covers the revision, except for removed instances with requests in flight.
func (s *Service) acknowledgement(revision uint64) *wire.WatchRequest {
	const maxInUse = 256
	var ids []string
	for t := range s.inFlight {
		if !s.isListed(t) {
			ids = append(ids, t.id)
		}
	}
	if len(ids) == 0 {
		return &wire.WatchRequest{Acknowledge: revision}
	}
	if len(ids) > maxInUse {
		ids = []string{"*"}
	}
	return &wire.WatchRequest{Partial: &wire.PartialAcknowledgement{Revision: revision, InUse: ids}}
}

func (s *Service) isListed(t target) bool { return targetOf(s.byID[t.id]) == t }

func (s *Service) notify() {
	close(s.changed)
	s.changed = make(chan struct{})
}
