// The conformance driver of the Go client; see ../driver.ts.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"time"

	"rollcall.local/rollcall"
)

type command struct {
	Op, Service, ID, Port         string
	Host, CheckHost, Method, Path string
	Tags                          []string
	TTLMs, TimeoutMs              int
	RestartTimeoutMs              *int
}

type driver struct {
	client    *rollcall.Client
	me        *rollcall.Registration
	watched   *rollcall.Service
	service   string
	transport http.RoundTripper
	release   func()
}

// See driver_unreleased.go and driver_restart.go.
var (
	newTransport       = func(d *driver) http.RoundTripper { return d.watched.Transport(nil) }
	withCheckHost      func(string) rollcall.RegisterOption
	withRestartTimeout func(time.Duration) rollcall.RegisterOption
	laterCommands      = map[string]func(*driver) any{}
)

var direct = &http.Transport{IdleConnTimeout: time.Second}

// firstFailure exposes an error that a retry would hide.
type firstFailure struct{ err error }

func (f *firstFailure) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := direct.RoundTrip(request)
	f.err = cmp.Or(f.err, err)
	return response, err
}

func send(ctx context.Context, transport http.RoundTripper, method, url string) (status int, body string, err error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(map[string]string{"POST": "x"}[method]))
	if err != nil {
		return 0, "", err
	}
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	return response.StatusCode, string(content), err
}

func main() {
	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	d := driver{client: client}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for c := (command{}); in.Decode(&c) == nil; c = (command{}) {
		if result, err := d.run(context.Background(), c); err != nil {
			out.Encode(map[string]any{"error": err.Error()})
		} else {
			out.Encode(map[string]any{"result": result})
		}
	}
}

func (d *driver) run(ctx context.Context, c command) (result any, err error) {
	switch c.Op {
	case "register":
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.(http.Flusher).Flush() // A drain must wait for the body too.
			time.Sleep(20 * time.Millisecond)
			fmt.Fprint(w, "go")
		}))
		port := server.Listener.Addr().(*net.TCPAddr).Port
		instance := rollcall.Instance{Service: c.Service, ID: c.ID, Host: c.Host, Port: port, Tags: c.Tags}
		options := []rollcall.RegisterOption{rollcall.WithTTL(time.Duration(c.TTLMs) * time.Millisecond)}
		if c.CheckHost != "" {
			options = append(options, withCheckHost(c.CheckHost))
		}
		if c.RestartTimeoutMs != nil {
			options = append(options, withRestartTimeout(time.Duration(*c.RestartTimeoutMs)*time.Millisecond))
		}
		d.me, err = d.client.Register(ctx, instance, options...)
	case "state":
		state := map[string]any{"id": d.me.ID(), "generation": d.me.Generation(), "fenced": false}
		select {
		case <-d.me.Fenced():
			state["fenced"] = true
		default:
		}
		return state, nil
	case "setDraining":
		err = d.me.SetStatus(ctx, rollcall.Draining)
	case "deregister":
		if err := d.me.Deregister(ctx); err != nil {
			log.Print(err)
			return false, nil
		}
		return true, nil
	case "watch", "ready":
		d.watched = d.client.Watch(rollcall.Query{Service: c.Service, Tags: c.Tags, Port: c.Port})
		d.service = c.Service
		if c.Op == "ready" {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			err = d.watched.Ready(ctx)
		}
	case "list":
		instances, err := d.watched.Instances(ctx)
		ids := []string{}
		for _, instance := range instances {
			ids = append(ids, instance.ID)
		}
		return ids, err
	case "sample":
		counts := map[int]int{}
		for range 4000 {
			instance, done, err := d.watched.Pick(ctx)
			if err != nil {
				return nil, err
			}
			counts[instance.Port]++
			done()
		}
		return counts, nil
	case "hold":
		_, d.release, err = d.watched.Pick(ctx)
	case "release":
		d.release()
	case "get":
		var first firstFailure
		_, body, err := send(ctx, d.watched.Transport(&first), "GET", "http://"+d.service)
		return body, cmp.Or(first.err, err)
	case "call":
		if d.transport == nil {
			d.transport = newTransport(d)
		}
		if c.TimeoutMs > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Duration(c.TimeoutMs)*time.Millisecond)
			defer cancel()
		}
		status, body, err := send(ctx, d.transport, c.Method, "http://"+c.Service+c.Path)
		return map[string]any{"status": status, "body": body}, err
	case "start":
		if d.transport == nil {
			d.transport = newTransport(d)
		}
		go send(context.Background(), d.transport, c.Method, "http://"+c.Service+c.Path)
	case "close":
		err = d.client.Close()
	default:
		return laterCommands[c.Op](d), nil
	}
	return nil, err
}
