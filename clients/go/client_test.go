package rollcall_test

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"rollcall.local/rollcall"
	"rollcall.local/rollcall/rollcalltest"
)

func TestEqualQueriesShareOneWatch(t *testing.T) {
	registry := rollcalltest.New(t)
	id := registry.Put(rollcall.Instance{Service: "pay", Port: 1, Tags: []string{"a", "b"}})
	client, before := registry.Client(), runtime.NumGoroutine()
	first := client.Watch(rollcall.Query{Service: "pay", Tags: []string{"a", "b"}})
	second := client.Watch(rollcall.Query{Service: "pay", Tags: []string{"b", "a"}})
	for range 300 {
		equal(t, client.Watch(rollcall.Query{Service: "pay"}).Ready(background), nil)
	}
	eventually(t, func() bool { return runtime.NumGoroutine() < before+50 })
	first.Close()
	first.Close()
	equal(t, first.Ready(background), rollcall.ErrClosed)
	registry.Remove(id)
	equal(t, len(must(second.Instances(background))), 0)
}

func TestFakeHoldsNoRequestByDefault(t *testing.T) {
	registry := rollcalltest.New(t)
	id := registry.Put(rollcall.Instance{Service: "pay", Port: 1})
	service := registry.Client().Watch(rollcall.Query{Service: "pay"})
	equal(t, service.Ready(background), nil)
	registry.Remove(id)
	err := service.Do(within(t, 10*time.Second), func(context.Context, rollcall.Instance) error { return nil })
	equal(t, errors.Is(err, rollcall.ErrNoInstance) && !errors.Is(err, context.DeadlineExceeded), true)
}

func TestReadyNamesTheService(t *testing.T) {
	service := rollcalltest.New(t).Client().Watch(rollcall.Query{Service: "paymnt"})
	must(service.Instances(background))
	err := service.Ready(within(t, 0))
	contains(t, err, "of paymnt: no matching instance is registered")
	equal(t, errors.Is(err, context.DeadlineExceeded) && errors.Is(err, rollcall.ErrNoInstance), true)
}

func TestEndedContextDoesNotPreventDeregistration(t *testing.T) {
	registry := rollcalltest.New(t)
	client, instance := registry.Client(), rollcall.Instance{Service: "pay", Port: 1}
	cancelled, cancel := context.WithCancel(background)
	cancel()
	equal(t, must(client.Register(background, instance)).Deregister(cancelled), nil)
	equal(t, len(registry.Instances("pay")), 0)

	contains(t, must(client.Register(background, instance)).Deregister(within(t, 0)), "deadline exceeded")
	equal(t, client.Close(), nil)
	equal(t, len(registry.Instances("pay")), 0)
}

func TestBackgroundRegistrationOutlastsOutage(t *testing.T) {
	registry, relay, server := rollcalltest.New(t), listen(t), listen(t)
	config := registry.Config()
	config.Endpoints = []string{relay.Addr().String()}
	client := must(rollcall.New(config))
	defer client.Close()
	registration := must(client.RegisterInBackground(rollcall.Instance{Service: "pay", Host: "127.0.0.1"},
		rollcall.WithListener(server), rollcall.WithStatus(rollcall.Starting)))
	for range 3 {
		must(relay.Accept()).Close()
	}
	equal(t, registration.SetStatus(within(t, 0), rollcall.Healthy), context.DeadlineExceeded)
	go func() {
		for in, err := relay.Accept(); err == nil; in, err = relay.Accept() {
			out := must(net.Dial("tcp", registry.Config().Endpoints[0]))
			go io.Copy(in, out)
			go io.Copy(out, in)
		}
	}()
	equal(t, registration.Wait(background), nil)
	found := registry.Instances("pay")[0]
	equal(t, []string{found.ID, found.Addr()}, []string{registration.ID(), server.Addr().String()})
}

func TestCloseEndsBackgroundRegistration(t *testing.T) {
	client := must(rollcall.New(rollcall.Config{Endpoints: []string{listen(t).Addr().String()}}))
	registration := must(client.RegisterInBackground(rollcall.Instance{Service: "pay", Port: 1}))
	equal(t, client.Close(), nil)
	equal(t, errors.Is(registration.Wait(background), rollcall.ErrClosed), true)
}

func TestInvalidCheckIsNamed(t *testing.T) {
	client := rollcalltest.New(t).Client()
	for want, check := range map[string]rollcall.Check{
		"exactly one":    {},
		"Check.Interval": {TCP: &rollcall.TCPCheck{}, Interval: 10},
	} {
		_, err := client.RegisterInBackground(rollcall.Instance{Service: "pay", Port: 1}, rollcall.WithCheck(check))
		contains(t, err, want)
	}
}

func TestFakeFollowsTheContract(t *testing.T) {
	t.Setenv("ROLLCALL_TLS_CA", "missing.pem")
	testContract(t, rollcalltest.New(t).Client())
}

// testContract runs against the fake, and against a real node.
func testContract(t *testing.T, client *rollcall.Client) {
	const name = "contract"
	tags, metadata := []string{"a"}, map[string]string{"k": "v"}
	registration := must(client.Register(background,
		rollcall.Instance{Service: name, Host: "::", Version: "v1", Tags: tags, Metadata: metadata},
		rollcall.WithListener(listen(t)), rollcall.WithCheck(rollcall.Check{Reported: &rollcall.ReportedCheck{}})))
	service := client.Watch(rollcall.Query{Service: name, Version: "v1", Tags: tags, Metadata: metadata})
	becomes := func(err error, count int) {
		t.Helper()
		equal(t, err, nil)
		eventually(t, func() bool { return len(must(service.Instances(background))) == count })
	}
	becomes(nil, 0)
	contains(t, registration.Report(background, "db", rollcall.Passing, ""), `use one of ["reported"]`)
	becomes(registration.Report(background, "reported", rollcall.Passing, ""), 1)
	becomes(registration.Report(background, "reported", rollcall.Critical, "disk full"), 0)
	becomes(registration.Report(background, "reported", rollcall.Warning, ""), 1)
	becomes(registration.SetStatus(background, rollcall.Draining), 0)
	becomes(registration.SetStatus(background, rollcall.Healthy), 1)
	for _, query := range []rollcall.Query{
		{Version: "v2"}, {Zone: "z"}, {Region: "r"}, {Tags: []string{"b"}}, {Metadata: map[string]string{"k": "w"}},
	} {
		query.Service = name
		equal(t, len(must(client.Watch(query).Instances(background))), 0)
	}
	instance, done, _ := service.Pick(background)
	equal(t, instance.Host, "127.0.0.1")
	testDrainWaits(t, registration, service, done)
}

func testDrainWaits(t *testing.T, registration *rollcall.Registration, service *rollcall.Service, release func()) {
	t.Helper()
	drained := make(chan error, 1)
	go func() { drained <- registration.Deregister(within(t, time.Minute)) }()
	eventually(t, func() bool { return len(must(service.Instances(background))) == 0 })
	select {
	case err := <-drained:
		t.Fatalf("the drain ended during a request: %v", err)
	case <-time.After(time.Second):
	}
	release()
	equal(t, <-drained, nil)
}
