package rollcall_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"rollcall.local/rollcall"
	"rollcall.local/rollcall/rollcalltest"
)

type backend struct {
	*grpc.Server
	*rollcall.Registration
	calls         atomic.Int32
	isUnavailable atomic.Bool
}

func serveGRPC(t *testing.T, client *rollcall.Client, service, version string, options ...grpc.ServerOption) *backend {
	return serveGRPCWith(t, client, rollcall.Instance{Service: service, Version: version}, rollcall.WithStatus(rollcall.Healthy), options...)
}

func serveGRPCWith(
	t *testing.T, client *rollcall.Client, instance rollcall.Instance, option rollcall.RegisterOption, options ...grpc.ServerOption,
) *backend {
	b, listener := &backend{}, listen(t)
	count := func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if b.calls.Add(1); b.isUnavailable.Load() {
			return nil, status.Error(codes.Unavailable, "overloaded")
		}
		return handle(ctx, request)
	}
	b.Server = grpc.NewServer(append(options, grpc.UnaryInterceptor(count))...)
	healthpb.RegisterHealthServer(b, health.NewServer())
	go b.Serve(listener)
	t.Cleanup(b.Stop)
	b.Registration = must(client.Register(background, instance, rollcall.WithListener(listener), option))
	return b
}

type stub struct{ healthpb.HealthClient }

func dial(t *testing.T, client *rollcall.Client, target string, options ...grpc.DialOption) stub {
	options = append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, options...)
	channel := must(grpc.NewClient("rollcall:///"+target, client.DialOptions(options...)...))
	t.Cleanup(func() { channel.Close() })
	return stub{healthpb.NewHealthClient(channel)}
}

func (s stub) call() error {
	_, err := s.Check(background, &healthpb.HealthCheckRequest{})
	return err
}

// reach calls until each backend is connected, and resets their counters.
func (s stub) reach(t *testing.T, backends ...*backend) {
	for _, b := range backends {
		eventually(t, func() bool { return s.call() == nil && b.calls.Load() > 0 })
	}
	for _, b := range backends {
		b.calls.Store(0)
	}
}

func TestGRPCFollowsSplitDespiteDeadInstance(t *testing.T) {
	client := realClient(t)
	stable, canary := serveGRPC(t, client, "split", "v1"), serveGRPC(t, client, "split", "v2")
	must(client.Register(background, rollcall.Instance{Service: "split", Version: "v1", Port: refusingPort(t), Weight: 300}))
	cli(t, "split split v2=10")
	s := dial(t, client, "split")
	s.reach(t, stable, canary)
	for range 2000 {
		equal(t, s.call(), nil)
	}
	calls := canary.calls.Load()
	t.Logf("the canary got %d of 2000 calls", calls)
	equal(t, calls > 110 && calls < 290, true) // More than six standard deviations.
}

func TestGRPCStreamHoldsDrain(t *testing.T) {
	client := realClient(t)
	b := serveGRPC(t, client, "stream", "")
	ctx, cancel := context.WithCancel(background)
	must(must(dial(t, client, "stream").Watch(ctx, &healthpb.HealthCheckRequest{})).Recv())
	testDrainWaits(t, b.Registration, client.Watch(rollcall.Query{Service: "stream"}), cancel)
}

func TestGRPCRollingReplacementFailsNoCall(t *testing.T) {
	client := realClient(t)
	old := serveGRPC(t, client, "rolling", "")
	underLoad(t, dial(t, client, "rolling").call, func() {
		for range 5 {
			next := serveGRPC(t, client, "rolling", "")
			equal(t, old.Deregister(background), nil)
			old.Stop()
			old = next
		}
	})
}

func TestGRPCFollowsCallPolicy(t *testing.T) {
	client := realClient(t)
	good, bad := serveGRPC(t, client, "policy", ""), serveGRPC(t, client, "policy", "")
	cli(t, "policy policy --max-attempts 5 --ejection-failures 2 --ejection-ms 5m")
	s := dial(t, client, "policy")
	s.reach(t, good, bad)
	bad.isUnavailable.Store(true)
	for range 100 {
		equal(t, s.call(), nil)
	}
	equal(t, bad.calls.Load(), 2)
	good.isUnavailable.Store(true)
	contains(t, s.call(), "overloaded")
	equal(t, []int32{good.calls.Load(), bad.calls.Load()}, []int32{101, 3})

	cli(t, "policy policy --call-timeout-ms 1h")
	eventually(t, func() bool {
		ctx, cancel := context.WithCancel(background)
		defer cancel()
		deadline, _ := must(s.Watch(ctx, &healthpb.HealthCheckRequest{})).Context().Deadline()
		return time.Until(deadline).Round(time.Hour) == time.Hour
	})
}

func TestGRPCDoesNotRetryWithoutPolicy(t *testing.T) {
	client := rollcalltest.New(t).Client()
	a, b, s := serveGRPC(t, client, "pay", ""), serveGRPC(t, client, "pay", ""), dial(t, client, "pay")
	s.reach(t, a, b)
	a.isUnavailable.Store(true)
	b.isUnavailable.Store(true)
	contains(t, s.call(), "overloaded")
	equal(t, a.calls.Load()+b.calls.Load(), 1)
}

func TestGRPCVerifiesTheServiceName(t *testing.T) {
	client, trusted := rollcalltest.New(t).Client(), x509.NewCertPool()
	security := credentials.NewTLS(identity("pay", trusted))
	serveGRPC(t, client, "pay", "v1", grpc.Creds(security))
	serveGRPC(t, client, "other", "", grpc.Creds(security))
	equal(t, dial(t, client, "pay?version=v1", grpc.WithTransportCredentials(security)).call(), nil)
	contains(t, dial(t, client, "other", grpc.WithTransportCredentials(security)).call(), "not other")
}

func TestGRPCErrorsHaveTheReason(t *testing.T) {
	client := rollcalltest.New(t).Client()
	contains(t, dial(t, client, "pay?prot=grpc").call(), `invalid target parameter "prot"`)
	contains(t, dial(t, client, "pay", grpc.WithDisableServiceConfig()).call(), "remove grpc.WithDisable")
	s := dial(t, client, "pay")
	failsWith := func(text string) {
		eventually(t, func() bool { return strings.Contains(fmt.Sprint(s.call()), text) })
	}
	for range 2 {
		failsWith("no healthy instance of pay")
		b := serveGRPC(t, client, "pay", "")
		s.reach(t, b)
		equal(t, b.Deregister(background), nil)
	}
	client.Close()
	failsWith("rollcall: closed")
}

func TestGRPCAllowsAnInterceptorWithANewContext(t *testing.T) {
	client := rollcalltest.New(t).Client()
	serveGRPC(t, client, "pay", "")
	detach := grpc.WithChainUnaryInterceptor(func(
		_ context.Context, method string, in, out any, c *grpc.ClientConn, next grpc.UnaryInvoker, _ ...grpc.CallOption,
	) error {
		return next(background, method, in, out, c)
	})
	options := append(client.DialOptions(grpc.WithTransportCredentials(insecure.NewCredentials())), detach)
	channel := must(grpc.NewClient("rollcall:///pay", options...))
	defer channel.Close()
	equal(t, stub{healthpb.NewHealthClient(channel)}.call(), nil)
}

func TestGRPCFailsWithoutAFirstList(t *testing.T) {
	client := must(rollcall.New(rollcall.Config{Endpoints: []string{fmt.Sprint("127.0.0.1:", refusingPort(t))}}))
	defer client.Close()
	err := dial(t, client, "pay").call()
	equal(t, status.Code(err), codes.Unavailable)
	contains(t, err, "connection refused")
}
