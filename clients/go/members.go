package rollcall

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"

	"rollcall.local/rollcall/internal/wire"
)

// observe notes that c works, and reads the members if its node reports a new membership index.
// Index 0 means that the response had none.
func (n *nodes) observe(c *conn, index uint64) {
	isFirst := !c.hasWorked.Swap(true)
	if isNew := index != 0 && c.membership.Swap(index) != index; !isNew && !isFirst {
		return
	}
	go func() {
		status, err := c.status(context.Background())
		if err != nil {
			c.membership.Store(0)
			return
		}
		c.membership.CompareAndSwap(0, status.MembershipIndex)
		n.mu.Lock()
		defer n.mu.Unlock()
		isOlder := isSameCluster(status, n.cluster) && status.MembershipIndex < n.cluster.MembershipIndex
		if status.ClusterUuid != "" && !isOlder && !slices.Contains(status.Withheld, "members") {
			n.cluster = status
		}
	}()
}

func (c *conn) status(ctx context.Context) (*wire.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	response := new(wire.StatusResponse)
	return response, c.Invoke(ctx, "/rollcall.v1.Cluster/Status", &wire.StatusRequest{}, response)
}

// dialMember connects to a member that is not a configured endpoint, or returns nil. It prefers
// one that is current. Members are probed concurrently, because this host may reach none of them.
func (n *nodes) dialMember(ctx context.Context) (best *conn) {
	n.mu.Lock()
	cluster := n.cluster
	n.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn      *conn
		isCurrent bool
	}
	results := make(chan result)
	for _, member := range cluster.GetMembers() {
		go func() {
			c, isCurrent := n.probe(ctx, member.ClientAddress, cluster)
			results <- result{c, isCurrent}
		}()
	}
	for range cluster.GetMembers() {
		r := <-results
		if r.conn != nil && ctx.Err() == nil {
			if best, r.conn = r.conn, best; r.isCurrent {
				cancel()
			}
		}
		if r.conn != nil {
			_ = r.conn.Close()
		}
	}
	return best
}

// probe verifies an address before the token is sent there, because it may have passed to another
// program. For the same reason, the channel never reconnects.
func (n *nodes) probe(ctx context.Context, address string, cluster *wire.StatusResponse) (c *conn, isCurrent bool) {
	if address == "" || slices.Contains(n.endpoints, address) {
		return nil, false
	}
	var hasDialed atomic.Bool
	c, err := n.dial(address, address, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		if hasDialed.Swap(true) {
			return nil, errors.New("the connection to " + address + " was lost")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}))
	if err != nil {
		return nil, false
	}
	status, err := c.status(context.WithValue(ctx, anonymousKey{}, true))
	if err != nil || !isSameCluster(status, cluster) {
		_ = c.Close()
		return nil, false
	}
	return c, status.LeaderId != "" && status.Current && milliseconds(status.AgeMs) <= staleAfter
}

// isSameCluster allows for nodes that report a digest instead of the UUID.
func isSameCluster(one, other *wire.StatusResponse) bool {
	digest := func(uuid string) string {
		return fmt.Sprintf("%.16x", sha256.Sum256([]byte("rollcall cluster "+uuid)))
	}
	a, b := one.GetClusterUuid(), other.GetClusterUuid()
	return a != "" && b != "" && (a == b || digest(a) == b || a == digest(b))
}
