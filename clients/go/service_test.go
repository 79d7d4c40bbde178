package rollcall

// The conformance suite tests the client against real nodes: npm run suite -- clients.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

func newService() *Service {
	v := newView(context.Background(), "default", Query{Service: "pay"})
	return &Service{view: v, close: v.stop}
}

func put(id string, port int) *wire.Change {
	return &wire.Change{Kind: wire.Change_PUT, Instance: &wire.Instance{
		InstanceId: id, Host: "127.0.0.1", Port: uint32(port), Weight: 1, Status: wire.Status_HEALTHY,
	}}
}

// replace leaves the service with one instance, or with none for port 0.
func replace(s *Service, id string, port int) { s.apply(true, []*wire.Change{put(id, port)}) }

func wantInUse(t *testing.T, s *Service, want ...string) {
	t.Helper()
	if got := s.acknowledgement(1).GetPartial().GetInUse(); !slices.Equal(got, want) {
		t.Fatalf("in use: got %v, want %v", got, want)
	}
}

func TestTransportHoldsDrainUntilBodyIsRead(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/old" {
			http.Redirect(w, r, "/new", http.StatusFound)
		}
		fmt.Fprint(w, r.Host, r.URL.Path)
	}))
	defer server.Close()
	s := newService()
	replace(s, "a", server.Listener.Addr().(*net.TCPAddr).Port)
	web := http.Client{Transport: s.Transport(nil)}
	response, err := web.Get("http://pay/old")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	replace(s, "a", 0)
	wantInUse(t, s, "a")
	if body, _ := io.ReadAll(response.Body); string(body) != "pay/new" {
		t.Errorf("body: got %q", body)
	}
	wantInUse(t, s)
	s.mu.Lock()
	s.expireWait()
	s.mu.Unlock()
	if _, err := web.Head("http://pay/"); !errors.Is(err, ErrNoInstance) {
		t.Errorf("empty service: got %v", err)
	}
	if _, err := web.Head(server.URL); err != nil {
		t.Errorf("other host: got %v", err)
	}
}

func TestMovedInstanceStaysInUse(t *testing.T) {
	s := newService()
	replace(s, "a", 1)
	_, done, _ := s.Pick(context.Background())
	replace(s, "a", 2)
	wantInUse(t, s, "a")
	done()
	done()
	wantInUse(t, s)
}

func TestTooManyInUseBecomeWildcard(t *testing.T) {
	s := newService()
	for i := range 258 {
		replace(s, fmt.Sprint(i), 1)
		s.Pick(context.Background())
	}
	wantInUse(t, s, "*")
}

func TestUpdatesYieldLatestListUntilClosed(t *testing.T) {
	s := newService()
	replace(s, "a", 1)
	var seen []string
	for instances, err := range s.Updates(context.Background()) {
		if err != nil {
			seen = append(seen, err.Error())
		} else if seen = append(seen, instances[0].ID); len(seen) == 1 {
			replace(s, "b", 1)
			replace(s, "c", 1)
		} else {
			s.Close()
		}
	}
	if want := []string{"a", "c", ErrClosed.Error()}; !slices.Equal(seen, want) {
		t.Errorf("got %v, want %v", seen, want)
	}
}

func TestLostInstanceStaysUntilTimeoutOrFailure(t *testing.T) {
	s := newService()
	wantListed := func(want ...string) {
		t.Helper()
		var got []string
		for _, e := range s.currentTable().endpoints {
			got = append(got, e.ID)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("listed: got %v, want %v", got, want)
		}
	}
	replace(s, "a", 1)
	s.isLost = true
	replace(s, "b", 1)
	s.ageRetained(retention - time.Second)
	replace(s, "c", 1)
	wantListed("a", "c")
	s.ageRetained(time.Second)
	wantListed("c")

	server := httptest.NewServer(nil)
	server.Close()
	replace(s, "stopped", server.Listener.Addr().(*net.TCPAddr).Port)
	s.isLost = true
	s.apply(true, nil)
	wantListed("stopped")
	_, _ = (&http.Client{Transport: s.Transport(nil)}).Head("http://pay/")
	wantListed()
}
