package rollcall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"

	"rollcall.local/rollcall/internal/wire"
)

const firstListTimeout = 10 * time.Second

// DialOptions returns options, and those that [grpc.NewClient] needs for the target
// rollcall:///SERVICE. The parameters port, tag, version, region and zone are those of a [Query], as
// in rollcall:///payment?port=grpc.
//
// Calls are balanced by weight over the connected instances, avoid those that fail, and delay their
// instance's drain until they end. With TLS, an instance must have the service's name in its
// certificate. While the last instance restarts, calls wait for its successor: see
// [WithRestartTimeout]. The method configs of a [grpc.WithDefaultServiceConfig] apply if it is
// among options.
func (c *Client) DialOptions(options ...grpc.DialOption) []grpc.DialOption {
	configs := newMethodConfigs(options)
	// The interceptors come last, so that a retry by one of the application's is a new call.
	return append(append([]grpc.DialOption{grpc.WithNoProxy()}, options...),
		grpc.WithResolvers(resolverBuilder{c, configs}),
		grpc.WithChainUnaryInterceptor(configs.trackUnary),
		grpc.WithChainStreamInterceptor(configs.trackStream),
	)
}

type resolverBuilder struct {
	client  *Client
	configs *methodConfigs
}

func (resolverBuilder) Scheme() string { return "rollcall" }

func (b resolverBuilder) Build(
	target resolver.Target, channel resolver.ClientConn, options resolver.BuildOptions,
) (resolver.Resolver, error) {
	if options.DisableServiceConfig {
		return nil, errors.New("rollcall: weights and drains need a service config: remove grpc.WithDisableServiceConfig")
	}
	query, err := queryOf(target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	// The watch lasts as long as the client. An idle channel closes its resolver, and may need the
	// list again during an outage.
	r := &serviceResolver{
		view: b.client.Watch(query).view, channel: channel, configs: b.configs,
		stop: cancel, lateAt: time.Now().Add(firstListTimeout),
	}
	go r.run(ctx)
	return r, nil
}

func queryOf(target resolver.Target) (Query, error) {
	query := Query{Service: strings.ToLower(target.Endpoint())}
	if query.Service == "" || target.URL.Host != "" {
		return query, fmt.Errorf("rollcall: invalid target %s: use rollcall:///SERVICE", &target.URL)
	}
	fields := map[string]*string{
		"port": &query.Port, "version": &query.Version, "region": &query.Region, "zone": &query.Zone,
	}
	for name, values := range target.URL.Query() {
		if name == "tag" {
			query.Tags = values
		} else if field := fields[name]; field != nil && len(values) == 1 {
			*field = values[0]
		} else {
			return query, fmt.Errorf(
				"rollcall: invalid target parameter %q: use tag, and one each of port, version, region and zone", name)
		}
	}
	return query, nil
}

// A serviceResolver passes each list and call policy to a channel.
type serviceResolver struct {
	view    *view
	channel resolver.ClientConn
	configs *methodConfigs
	stop    context.CancelFunc
	lateAt  time.Time // From then on, calls no longer wait for the first list.

	mu           sync.Mutex
	last         resolverInput
	round        int
	hadAddresses bool
}

type resolverInput struct {
	phase   phase
	table   *table
	policy  *wire.CallPolicy
	methods *map[string]grpc.MethodConfig
}

func (*serviceResolver) ResolveNow(resolver.ResolveNowOptions) {}
func (r *serviceResolver) Close()                              { r.stop() }

func (r *serviceResolver) run(ctx context.Context) {
	r.configs.resolvers.Store(r, nil)
	defer r.configs.resolvers.Delete(r)
	for late := time.After(time.Until(r.lateAt)); ; {
		select {
		case <-r.update():
		case <-late:
		case <-r.view.ctx.Done():
			r.update()
			return
		case <-ctx.Done():
			return
		}
	}
}

// reconnect gives the channel new connections, unless the phase in which they failed is over.
func (r *serviceResolver) reconnect(failed phase) {
	r.mu.Lock()
	if r.last.phase == failed {
		r.round++
	}
	r.mu.Unlock()
	r.update()
}

// update returns the signal of the next change.
func (r *serviceResolver) update() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.view
	v.mu.Lock()
	now, isWaiting := phase{r, v.epoch, r.round}, v.wait != nil
	input, changed, err := resolverInput{now, v.currentTable(), v.policy, r.configs.entries.Load()}, v.changed, r.problem()
	isNew := input != r.last || err == ErrClosed
	var addresses []resolver.Address
	if r.last = input; isNew && err == nil {
		for _, e := range input.table.endpoints {
			// A new endpoint gets a new connection, without the backoff of its predecessor.
			identity := attributes.New(backendKey{}, backend{v, e})
			addresses = append(addresses, resolver.Address{Addr: e.Addr(), Attributes: identity})
		}
	}
	v.mu.Unlock()
	if r.hadAddresses = r.hadAddresses || len(addresses) > 0 || isWaiting; isNew && r.hadAddresses {
		config := serviceConfig(r.channel, input.policy, *input.methods)
		// The only error is an empty list, which is explained below.
		_ = r.channel.UpdateState(resolver.State{
			Addresses: addresses, ServiceConfig: config, Attributes: attributes.New(phaseKey{}, input.phase),
		})
	}
	if err != nil {
		r.channel.ReportError(err)
	}
	return changed
}

// problem is the reason for having no address. It requires the view's lock.
func (r *serviceResolver) problem() error {
	switch v := r.view; {
	case v.ctx.Err() != nil:
		return ErrClosed
	case v.healthy == nil && (isRejection(v.err) || !time.Now().Before(r.lateAt)):
		return fmt.Errorf("rollcall: watch %s: %v", v.name, cmp.Or(v.err, errors.New("no response")))
	case v.healthy != nil && len(v.currentTable().endpoints) == 0:
		return v.noInstanceError()
	}
	return nil
}
