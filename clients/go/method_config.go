package rollcall

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/serviceconfig"

	"rollcall.local/rollcall/internal/wire"
)

// Method names may come from untrusted input, as in a gateway. Further ones get the default entry.
const maxMethods = 4096

// methodConfigs carries the application's default service config into that of the resolver, which
// must supply one to select the balancer. gRPC then ignores the default, and reveals it only method
// by method, so each is looked up before its first call.
type methodConfigs struct {
	options   []grpc.DialOption
	resolvers sync.Map                                     // The keys are *serviceResolver.
	entries   atomic.Pointer[map[string]grpc.MethodConfig] // "" is the default entry.

	mu   sync.RWMutex
	seen map[string]grpc.MethodConfig
}

func newMethodConfigs(options []grpc.DialOption) *methodConfigs {
	m := &methodConfigs{options: slices.Clone(options)}
	m.seen = map[string]grpc.MethodConfig{"": m.lookUp("")}
	m.entries.Store(&map[string]grpc.MethodConfig{"": m.seen[""]})
	return m
}

// prepare returns the application's config of the method, once all channels have it.
func (m *methodConfigs) prepare(method string) grpc.MethodConfig {
	m.mu.RLock()
	config, ok := m.seen[method]
	m.mu.RUnlock()
	if ok {
		return config
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if config, ok = m.seen[method]; ok {
		return config
	} else if len(m.seen) >= maxMethods {
		return m.seen[""]
	}
	config = m.lookUp(method)
	if m.seen[method] = config; !reflect.DeepEqual(config, m.seen[""]) {
		entries := maps.Clone(*m.entries.Load())
		entries[method] = config
		m.entries.Store(&entries)
		for r := range m.resolvers.Range {
			r.(*serviceResolver).update()
		}
	}
	return config
}

// lookUp asks a channel that has the application's options and no address.
func (m *methodConfigs) lookUp(method string) grpc.MethodConfig {
	failing := manual.NewBuilderWithScheme("rollcall-config")
	failing.BuildCallback = func(_ resolver.Target, channel resolver.ClientConn, _ resolver.BuildOptions) {
		channel.ReportError(errors.New("no address"))
	}
	// The application may pass its credentials separately.
	for _, security := range []grpc.DialOption{grpc.EmptyDialOption{}, grpc.WithTransportCredentials(credentials.NewTLS(nil))} {
		options := append(slices.Clip(m.options), security, grpc.WithResolvers(failing))
		if channel, err := grpc.NewClient("rollcall-config:///service", options...); err == nil {
			defer channel.Close()
			channel.Connect()
			return channel.GetMethodConfig(method)
		}
	}
	return grpc.MethodConfig{} // The options are invalid, which the real channel reports.
}

// serviceConfig gives each method the shorter timeout, and the application's retry policy if it has one.
func serviceConfig(
	channel resolver.ClientConn, policy *wire.CallPolicy, own map[string]grpc.MethodConfig,
) *serviceconfig.ParseResult {
	parsed := channel.ParseServiceConfig(policyConfig(policy))
	if config, ok := parsed.Config.(*grpc.ServiceConfig); ok {
		shared := config.Methods[""]
		for name, method := range own {
			if method.Timeout == nil || (shared.Timeout != nil && *shared.Timeout < *method.Timeout) {
				method.Timeout = shared.Timeout
			}
			method.RetryPolicy = cmp.Or(method.RetryPolicy, shared.RetryPolicy)
			config.Methods[name] = method
		}
	}
	return parsed
}

func policyConfig(policy *wire.CallPolicy) string {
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
