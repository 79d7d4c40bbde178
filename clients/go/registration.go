package rollcall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"rollcall.local/rollcall/internal/wire"
)

const healthPollInterval = 100 * time.Millisecond

// A Registration is an instance that this process keeps registered.
type Registration struct {
	client     *Client
	record     *wire.Instance
	generation atomic.Uint64
	ctx        context.Context // Its cause is ErrFenced or ErrClosed.
	stop       context.CancelCauseFunc
	fenced     chan struct{}
	bound      net.IP // Of the listener, if known.
	isSelf     bool   // The instance lives and dies with this process.
	reporters  map[string]*reporter
	started    chan struct{} // Closed once the first registration has succeeded or set startErr.
	startErr   error

	// The heartbeat loop owns these until it closes stopped.
	interval    time.Duration
	conn        heartbeatConn
	unconfirmed bool // A Register call has not succeeded yet, but may have been applied.
	stopped     chan struct{}

	mu                sync.Mutex
	lifecycle         wire.Instance_Lifecycle
	lifecycleRevision uint64

	deregisterMu   sync.Mutex
	deregisterID   string
	isDeregistered bool
	deregisterErr  error
}

// Register registers an instance, sends its heartbeats, and registers it again if the registry
// loses it. Call it once the port accepts connections. An instance with checks receives traffic
// only once they pass: see [Registration.WaitHealthy].
//
// While the registry is unavailable, Register retries until ctx ends. After it has returned, ctx
// has no effect: the registration lasts until [Registration.Deregister] or [Client.Close].
func (c *Client) Register(ctx context.Context, instance Instance, options ...RegisterOption) (*Registration, error) {
	r, err := c.newRegistration(instance, options)
	if err == nil {
		err = r.start(ctx)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

// RegisterInBackground is like [Client.Register], but returns at once, so that a server can start
// while the registry is unavailable. A rejection is logged, and returned by [Registration.Wait].
// Without a Host, the default ID contains the machine's name.
func (c *Client) RegisterInBackground(instance Instance, options ...RegisterOption) (*Registration, error) {
	r, err := c.newRegistration(instance, options)
	if err != nil {
		return nil, err
	}
	host := instance.Host
	if isWildcard(host) {
		host, _ = os.Hostname()
	}
	r.record.InstanceId = cmp.Or(instance.ID, defaultID(r.record, host))
	go func() {
		if err := r.start(context.Background()); err != nil && !errors.Is(err, ErrClosed) {
			c.log.Error("rollcall: the instance is not registered", "id", r.ID(), "error", err)
		}
	}()
	return r, nil
}

func (c *Client) newRegistration(instance Instance, options []RegisterOption) (*Registration, error) {
	firstService.CompareAndSwap(nil, &instance.Service)
	r := &Registration{
		client: c, record: instance.toWire(c.namespace), reporters: map[string]*reporter{}, deregisterID: requestID(),
		fenced: make(chan struct{}), started: make(chan struct{}), stopped: make(chan struct{}),
	}
	var err error
	for _, option := range options {
		err = cmp.Or(err, option.apply(r))
	}
	if err == nil {
		// gRPC reports invalid UTF-8 as an internal error, which would be retried.
		_, err = proto.Marshal(r.record)
	}
	if err != nil {
		return nil, fmt.Errorf("rollcall: register %s: %w", instance.Service, err)
	}
	for _, check := range r.record.Checks {
		if check.GetReported() != nil {
			check.Name = cmp.Or(check.Name, "reported")
			r.reporters[check.Name] = &reporter{sending: make(chan struct{}, 1)}
		}
	}
	r.lifecycle, r.isSelf = r.record.Lifecycle, r.bound != nil || isOwnHost(instance.Host)
	r.ctx, r.stop = context.WithCancelCause(context.Background())
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	c.registrations[r] = struct{}{}
	return r, nil
}

// Wait returns the result of [Client.RegisterInBackground]. The registration continues if ctx ends.
func (r *Registration) Wait(ctx context.Context) error {
	select {
	case <-r.started:
	case <-ctx.Done():
		if !isClosed(r.started) {
			return context.Cause(ctx)
		}
	}
	return r.startErr
}

// WaitHealthy waits until the registry lists the instance as healthy, so that callers can use it.
// Report readiness to a deployment only then. It fails at once for an instance that is draining, in
// maintenance mode or at 0 % of a traffic split.
func (r *Registration) WaitHealthy(ctx context.Context) error {
	ctx, cancel := r.whileActive(ctx)
	defer cancel()
	if err := r.Wait(ctx); err != nil {
		return err
	}
	for {
		found, err := r.read(ctx)
		if err != nil {
			return fmt.Errorf("rollcall: get %s: %w", r.ID(), err)
		}
		if found.GetStatus() == wire.Status_HEALTHY && found.Generation == r.Generation() {
			return nil
		}
		err = fmt.Errorf("rollcall: %s is not healthy: see `rollcall explain --service %s`", r.ID(), r.record.ServiceName)
		if found.GetStatus() == wire.Status_DRAINING || found.GetMaintenance() ||
			found.GetCondition() == "maintenance" || found.GetCondition() == "zero_share" {
			return err
		}
		if !sleep(ctx, healthPollInterval) {
			return fmt.Errorf("%w: %w", err, context.Cause(ctx))
		}
	}
}

// read returns the record that has the instance's ID, or nil.
func (r *Registration) read(ctx context.Context) (*wire.Instance, error) {
	request := &wire.GetInstanceRequest{Namespace: r.record.Namespace, InstanceId: r.ID()}
	var response wire.GetInstanceResponse
	err := r.client.nodes.call(ctx, &rpc{method: "Registry/GetInstance", request: request, response: &response})
	if status.Code(err) == codes.NotFound {
		return nil, nil
	}
	return response.Instance, err
}

// ID returns the instance's ID.
func (r *Registration) ID() string { return r.record.InstanceId }

// Generation returns the fencing token of the latest registration.
func (r *Registration) Generation() uint64 { return r.generation.Load() }

// Fenced is closed when another process has registered the ID. Heartbeats have then stopped.
func (r *Registration) Fenced() <-chan struct{} { return r.fenced }

// SetStatus changes the status, also for later re-registrations. It retries until ctx ends.
func (r *Registration) SetStatus(ctx context.Context, to Status) error {
	if to != Starting && to != Healthy && to != Draining {
		return fmt.Errorf("rollcall: invalid status %d: use Starting, Healthy or Draining", to)
	}
	// Until the write is applied, no record from the journal may override it.
	r.setLifecycle(to.lifecycle(), math.MaxUint64)
	var response wire.SetStatusResponse
	err := r.update(ctx, "set status", func() *rpc {
		return &rpc{method: "Registry/SetStatus", response: &response, request: &wire.SetStatusRequest{
			Namespace: r.record.Namespace, InstanceId: r.ID(), Generation: r.Generation(),
			Status: wire.Status(to), RequestId: requestID(),
		}}
	})
	if err == nil {
		r.setLifecycle(to.lifecycle(), response.Revision)
	}
	return err
}

// update makes a call that needs the current generation.
func (r *Registration) update(ctx context.Context, action string, newCall func() *rpc) error {
	ctx, cancel := r.whileActive(ctx)
	defer cancel()
	if err := r.Wait(ctx); err != nil {
		return err
	}
	for r.ctx.Err() == nil {
		err := r.client.nodes.call(ctx, newCall())
		if err == nil {
			return nil
		}
		if status.Code(err) != codes.NotFound && !isOtherGeneration(err) {
			return fmt.Errorf("rollcall: %s of %s: %w", action, r.ID(), err)
		}
		// The next heartbeat registers the instance again, or finds it fenced.
		if !sleep(ctx, time.Second) {
			return context.Cause(ctx)
		}
	}
	return context.Cause(r.ctx)
}

func (r *Registration) setLifecycle(lifecycle wire.Instance_Lifecycle, revision uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lifecycle, r.lifecycleRevision = lifecycle, revision
}

// whileActive derives a context that also ends with the registration.
func (r *Registration) whileActive(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	detach := context.AfterFunc(r.ctx, func() { cancel(context.Cause(r.ctx)) })
	return ctx, func() { detach(); cancel(nil) }
}

func (r *Registration) currentLifecycle() wire.Instance_Lifecycle {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lifecycle
}

func (r *Registration) start(ctx context.Context) error {
	defer close(r.started)
	began := time.Now()
	if err := r.registerFirst(ctx); err != nil {
		r.startErr = fmt.Errorf("rollcall: register %s: %w", r.record.ServiceName, err)
		r.conn.release()
		close(r.stopped)
		// If this cleanup fails too, an attempt that was applied expires after its TTL.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		_ = r.Deregister(ctx)
		r.forget()
		return r.startErr
	}
	go r.renew(began)
	return nil
}

func (r *Registration) registerFirst(ctx context.Context) error {
	ctx, cancel := r.whileActive(ctx)
	defer cancel()
	if err := r.resolveHost(ctx); err != nil {
		return err
	}
	if r.record.InstanceId == "" {
		r.record.InstanceId = defaultID(r.record, r.record.Host)
	}
	// SetStatus may be called, and give up, while a background registration is in flight.
	for {
		sent := r.currentLifecycle()
		if err := r.register(ctx); err != nil || sent == r.currentLifecycle() {
			return err
		}
	}
}

func (r *Registration) register(ctx context.Context) error {
	request := &wire.RegisterRequest{Instance: proto.CloneOf(r.record), RequestId: requestID(), SelfRegistered: r.isSelf}
	request.Instance.Lifecycle = r.currentLifecycle()
	var response wire.RegisterResponse
	err := r.client.nodes.call(ctx, &rpc{method: "Registry/Register", request: request, response: &response, onSuccess: r.conn.keep})
	if err != nil {
		r.unconfirmed = r.unconfirmed || errors.Is(err, ErrOutcomeUnknown)
		return err
	}
	r.unconfirmed = false
	r.generation.Store(response.Generation)
	r.interval = milliseconds(response.HeartbeatIntervalMs)
	r.resendReports()
	return nil
}

// renew counts each interval from the start of the previous call. After an outage, a response may
// be the stored result of an early attempt, and the immediate heartbeat detects an expiry since.
func (r *Registration) renew(began time.Time) {
	defer close(r.stopped)
	defer r.conn.release()
	var last error
	for r.conn.sleepUntil(r.ctx, began.Add(r.interval)) {
		began = time.Now()
		err := r.heartbeat()
		if errors.Is(err, ErrFenced) {
			r.client.log.Warn(err.Error(), "id", r.ID())
			r.stop(ErrFenced)
			close(r.fenced)
		} else if err != nil && r.ctx.Err() == nil && status.Code(err) != status.Code(last) {
			r.client.log.Warn("rollcall: renewal was rejected, retrying", "id", r.ID(), "error", err)
		}
		last = err
	}
}

func (r *Registration) heartbeat() error {
	if err := r.confirm(r.ctx); err != nil {
		return err
	}
	beat := &wire.Beat{Namespace: r.record.Namespace, InstanceId: r.ID(), Generation: r.Generation(), SelfRegistered: r.isSelf}
	var response wire.HeartbeatResponse
	err := r.client.nodes.call(r.ctx, &rpc{
		method:    "Registry/Heartbeat",
		request:   &wire.HeartbeatRequest{Beats: []*wire.Beat{beat}},
		response:  &response,
		onSuccess: r.conn.keep,
		// Allows for WAN latency, but leaves a frozen node within a short TTL.
		timeout: min(attemptTimeout, max(time.Second, r.interval)),
	})
	if err != nil || len(response.Failures) == 0 {
		return err
	}
	if response.Failures[0].Reason == wire.BeatFailure_FENCED {
		return ErrFenced
	}
	r.recallLifecycle()
	if err := r.register(r.ctx); err != nil {
		return err
	}
	r.client.log.Warn("rollcall: registered again, because the registry had lost the instance", "id", r.ID())
	return nil
}

// confirm adopts the generation that a Register call with an unknown outcome has created.
func (r *Registration) confirm(ctx context.Context) error {
	if !r.unconfirmed {
		return nil
	}
	found, err := r.read(ctx)
	if err != nil {
		return err
	}
	if own := r.record; found != nil &&
		found.ServiceName == own.ServiceName && found.Host == own.Host && found.Port == own.Port {
		r.generation.Store(found.Generation)
	}
	r.unconfirmed = false
	return nil
}

// recallLifecycle reads the lost instance from the journal, if possible, so that an instance that
// an operator has drained does not return to rotation.
func (r *Registration) recallLifecycle() {
	ctx, cancel := context.WithTimeout(r.ctx, attemptTimeout)
	defer cancel()
	request := &wire.HistoryRequest{Namespace: r.record.Namespace, InstanceId: r.ID(), PageSize: 1}
	var response wire.HistoryResponse
	_ = r.client.nodes.call(ctx, &rpc{method: "Registry/History", request: request, response: &response})
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, entry := range response.Entries {
		lost := entry.GetChange().GetInstance()
		if lost.GetGeneration() == r.Generation() && lost.GetRevision() > r.lifecycleRevision {
			r.lifecycle = lost.GetLifecycle()
		}
	}
}
