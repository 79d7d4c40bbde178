package rollcall

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"

	"rollcall.local/rollcall/internal/wire"
)

// DialOptions returns options, and those that [grpc.NewClient] needs for the target
// rollcall:///SERVICE. The parameters port, tag, version, region and zone are those of a [Query], as
// in rollcall:///payment?port=grpc.
//
// Calls are balanced by weight over the connected instances, avoid those that fail, and delay their
// instance's drain until they end. The service's call policy replaces a default service config.
// With TLS, an instance must have the service's name in its certificate.
func (c *Client) DialOptions(options ...grpc.DialOption) []grpc.DialOption {
	// The interceptors come last, so that a retry by one of the application's is a new call.
	return append(append([]grpc.DialOption{grpc.WithNoProxy()}, options...),
		grpc.WithResolvers(resolverBuilder{c}),
		grpc.WithChainUnaryInterceptor(trackUnary),
		grpc.WithChainStreamInterceptor(trackStream),
	)
}

type resolverBuilder struct{ client *Client }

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
	go resolve(ctx, b.client.Watch(query).view, channel)
	return stopResolver(cancel), nil
}

type stopResolver context.CancelFunc

func (stopResolver) ResolveNow(resolver.ResolveNowOptions) {}
func (stop stopResolver) Close()                           { stop() }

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

// resolve passes each list and call policy to the channel.
func resolve(ctx context.Context, v *view, channel resolver.ClientConn) {
	var last *table
	var policy *wire.CallPolicy
	var addresses []resolver.Address
	for {
		hadAddresses := len(addresses) > 0
		v.mu.Lock()
		changed, isNew := v.changed, v.currentTable() != last || v.policy != policy
		if isNew {
			last, policy, addresses = v.table, v.policy, nil
			for _, e := range last.endpoints {
				// A new endpoint gets a new connection, without the backoff of its predecessor.
				identity := attributes.New(backendKey{}, backend{v, e})
				addresses = append(addresses, resolver.Address{Addr: e.Addr(), Attributes: identity})
			}
		}
		var err error
		switch {
		case v.ctx.Err() != nil:
			isNew, addresses, err = true, nil, ErrClosed
		case v.healthy == nil && isRejection(v.err):
			err = fmt.Errorf("rollcall: watch %s: %v", v.name, v.err)
		case v.healthy != nil && len(addresses) == 0:
			err = v.noInstanceError()
		}
		v.mu.Unlock()
		if isNew && (hadAddresses || len(addresses) > 0) {
			config := channel.ParseServiceConfig(serviceConfig(policy))
			// The only error is an empty list, which is explained below.
			_ = channel.UpdateState(resolver.State{Addresses: addresses, ServiceConfig: config})
		}
		if err != nil {
			if channel.ReportError(err); err == ErrClosed {
				return
			}
		}
		select {
		case <-changed:
		case <-v.ctx.Done():
		case <-ctx.Done():
			return
		}
	}
}

func serviceConfig(policy *wire.CallPolicy) string {
	method := `"name": [{}]`
	if timeout := policy.GetTimeoutMs(); timeout > 0 {
		method += fmt.Sprintf(`, "timeout": "%.3fs"`, milliseconds(timeout).Seconds())
	}
	if attempts := policy.GetMaxAttempts(); attempts > 1 {
		method += fmt.Sprintf(`, "retryPolicy": {"maxAttempts": %d, "retryableStatusCodes": ["UNAVAILABLE"],
			"initialBackoff": "0.001s", "maxBackoff": "0.001s", "backoffMultiplier": 1}`, attempts)
	}
	return fmt.Sprintf(`{"loadBalancingConfig": [{%q: {}}], "methodConfig": [{%s}]}`, balancerName, method)
}
