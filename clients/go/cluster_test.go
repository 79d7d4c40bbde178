package rollcall_test

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"rollcall.local/rollcall"
)

// realClient connects to the node that the conformance suite has started.
func realClient(t *testing.T) *rollcall.Client {
	if os.Getenv("TEST_ROLLCALL_COMMAND") == "" {
		t.Skip("needs a node: npm run suite -- clients")
	}
	t.Parallel()
	client := must(rollcall.New(rollcall.Config{}))
	t.Cleanup(func() { client.Close() })
	return client
}

func cli(t *testing.T, arguments string) {
	t.Helper()
	var command []string
	equal(t, json.Unmarshal([]byte(os.Getenv("TEST_ROLLCALL_COMMAND")), &command), nil)
	command = append(command, strings.Fields(arguments)...)
	if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", arguments, err, output)
	}
}

// underLoad sends requests from four goroutines before, during and after change. None may fail.
func underLoad(t *testing.T, request func() error, change func()) {
	t.Helper()
	var sent, failures atomic.Int32
	var isOver atomic.Bool
	var callers sync.WaitGroup
	for range 4 {
		callers.Go(func() {
			for ; !isOver.Load(); sent.Add(1) {
				if err := request(); err != nil && failures.Add(1) == 1 {
					t.Error(err)
				}
			}
		})
	}
	defer func() {
		isOver.Store(true)
		callers.Wait()
		t.Logf("%d of %d requests failed", failures.Load(), sent.Load())
	}()
	eventually(t, func() bool { return sent.Load() > 300 })
	change()
	end := sent.Load() + 300
	eventually(t, func() bool { return sent.Load() > end })
}

func TestMain(m *testing.M) {
	if service := os.Getenv("TEST_PROVIDE"); service != "" {
		provide(service)
	} else {
		m.Run()
	}
}

// provide is a server that deregisters with the context of its signal.
func provide(service string) {
	ctx, stop := signal.NotifyContext(background, syscall.SIGTERM)
	defer stop()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(5 * time.Millisecond) }))
	client := must(rollcall.New(rollcall.Config{}))
	defer client.Close()
	if registration, err := client.Register(ctx, rollcall.Instance{Service: service}, rollcall.WithListener(listener)); err == nil {
		defer registration.Deregister(ctx)
	}
	<-ctx.Done()
}

// startProviders starts two processes, and returns one.
func startProviders(t *testing.T, client *rollcall.Client, name string) (process *exec.Cmd, service *rollcall.Service) {
	for range 2 {
		one := exec.Command(os.Args[0])
		one.Env, one.Stderr, process = append(os.Environ(), "TEST_PROVIDE="+name), os.Stderr, one
		equal(t, one.Start(), nil)
		t.Cleanup(func() { one.Process.Kill(); one.Wait() })
	}
	service = client.Watch(rollcall.Query{Service: name})
	eventually(t, func() bool { return len(must(service.Instances(background))) == 2 })
	return process, service
}

func TestSIGTERMFailsNoRequestWithoutRetries(t *testing.T) {
	process, service := startProviders(t, realClient(t), "sigterm")
	web := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 4}}
	underLoad(t, func() error {
		instance, done, err := service.Pick(background)
		if err == nil {
			defer done()
			_, err = web.Post("http://"+instance.Addr(), "", nil)
		}
		return err
	}, func() {
		process.Process.Signal(syscall.SIGTERM)
		equal(t, process.Wait(), nil)
	})
}

func TestSIGKILLFailsNoGET(t *testing.T) {
	client := realClient(t)
	process, _ := startProviders(t, client, "sigkill")
	web := http.Client{Transport: client.Transport(nil)}
	underLoad(t, func() error {
		_, err := web.Get("http://sigkill/")
		return err
	}, func() { process.Process.Kill(); process.Wait() })
}

func TestNodeFollowsTheContract(t *testing.T) { testContract(t, realClient(t)) }

func TestNodeRunsCheckWithItsFields(t *testing.T) {
	client := realClient(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusTeapot)
		fmt.Fprint(w, r.Method, r.URL.Path, r.Header["X-Probe"])
		echo(w, r)
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	must(client.Register(background, rollcall.Instance{Service: "checked", Port: refusingPort(t)}, rollcall.WithCheck(
		rollcall.Check{Interval: 2 * time.Second, SuccessesToHealthy: 1, HTTP: &rollcall.HTTPCheck{
			Port: portOf(server.Listener), Method: "POST", Path: "/up", Host: "pay", Body: "!",
			Headers: map[string]string{"X-Probe": "1"}, ExpectedStatuses: "418", BodyContains: "POST/up[1]pay!",
			TLS: &rollcall.CheckTLS{CA: string(ca), ServerName: "example.com"},
		}})))
	equal(t, client.Watch(rollcall.Query{Service: "checked"}).Ready(within(t, time.Minute)), nil)
}

func TestLostRegistrationRepeatsItsReport(t *testing.T) {
	client := realClient(t)
	registration := must(client.RegisterInBackground(rollcall.Instance{Service: "lost", Port: 1},
		rollcall.WithTTL(6*time.Second), rollcall.WithCheck(rollcall.Check{Name: "db", Reported: &rollcall.ReportedCheck{}})))
	equal(t, registration.Report(background, "db", rollcall.Passing, ""), nil)
	cli(t, "deregister "+registration.ID())
	equal(t, client.Watch(rollcall.Query{Service: "lost"}).Ready(within(t, time.Minute)), nil)
}

func TestWaitReturnsTheRejection(t *testing.T) {
	registration := must(realClient(t).RegisterInBackground(rollcall.Instance{Service: "rejected", Port: 70_000}))
	contains(t, registration.Wait(background), "port")
}
