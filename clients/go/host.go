package rollcall

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

// WithListener takes the defaults of Port and Host from the server's listener. Without a Host,
// registration fails if the listener is on loopback and the registry is not.
func WithListener(listener net.Listener) RegisterOption {
	return RegisterOption{func(r *Registration) error {
		address, ok := listener.Addr().(*net.TCPAddr)
		if !ok {
			return fmt.Errorf("WithListener: %s is not a TCP address: listen on a port", listener.Addr())
		}
		r.bound, r.record.Port = address.IP, cmp.Or(r.record.Port, uint32(address.Port))
		return nil
	}}
}

func isWildcard(host string) bool {
	return host == "" || net.ParseIP(strings.Trim(host, "[]")).IsUnspecified()
}

// isOwnHost reports whether host is this machine, without a DNS lookup.
func isOwnHost(host string) bool {
	ip := net.ParseIP(strings.Trim(host, "[]"))
	if isWildcard(host) || ip.IsLoopback() || strings.EqualFold(host, "localhost") {
		return true
	}
	if ip == nil {
		name, _ := os.Hostname()
		return strings.EqualFold(host, name)
	}
	addresses, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(addresses, func(address net.Addr) bool {
		own, ok := address.(*net.IPNet)
		return ok && own.IP.Equal(ip)
	})
}

// resolveHost replaces a missing or wildcard host.
func (r *Registration) resolveHost(ctx context.Context) error {
	if !isWildcard(r.record.Host) {
		return nil
	}
	local, err := r.client.nodes.localAddress(ctx)
	if err != nil {
		return err
	}
	if r.bound == nil && !local.IsLoopback() && listensOnlyOnLoopback(local, int(r.record.Port)) {
		r.client.log.Warn("rollcall: the server listens only on loopback: listen on all interfaces, or set Host",
			"service", r.record.ServiceName, "host", local, "port", r.record.Port)
	}
	r.record.Host, err = advertisedHost(r.bound, local)
	return err
}

// advertisedHost takes the listener's address, if known, and the result of localAddress.
func advertisedHost(bound, local net.IP) (string, error) {
	isIPv4Only := bound.Equal(net.IPv4zero)
	switch {
	case bound.IsLoopback() && !local.IsLoopback(), isIPv4Only && local.To4() == nil:
		return "", fmt.Errorf(
			`the server listens on %s, but this host reaches the registry from %s: listen on ":PORT", or set Host`,
			bound, local)
	case bound == nil, bound.IsUnspecified():
		return local.String(), nil
	}
	return bound.String(), nil
}

func listensOnlyOnLoopback(local net.IP, port int) bool {
	accepts := func(host string) bool {
		socket, err := net.DialTimeout("tcp", Instance{Host: host, Port: port}.Addr(), time.Second)
		if err == nil {
			_ = socket.Close()
		}
		return err == nil
	}
	return !accepts(local.String()) && accepts("localhost")
}

// localAddress returns the local address on the route to the registry. An endpoint on loopback
// may be one node of a larger cluster, so the routes to the other members count too.
func (n *nodes) localAddress(ctx context.Context) (net.IP, error) {
	var response wire.StatusResponse
	call := &rpc{method: "Cluster/Status", request: &wire.StatusRequest{}, response: &response}
	if err := n.call(ctx, call); err != nil {
		return nil, err
	}
	addresses := []string{call.address}
	for _, member := range response.Members {
		addresses = append(addresses, member.ClientAddress)
	}
	for _, address := range addresses {
		// Connecting a UDP socket selects a route, and sends nothing.
		if socket, err := new(net.Dialer).DialContext(ctx, "udp", address); err == nil {
			ip := socket.LocalAddr().(*net.UDPAddr).IP
			_ = socket.Close()
			if !ip.IsLoopback() {
				return ip, nil
			}
		}
	}
	return net.IPv4(127, 0, 0, 1), ctx.Err()
}
