package rollcall

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/connectivity"
)

const (
	// Spreads the heartbeats of the clients that have lost the same node or load balancer.
	reconnectJitter   = 250 * time.Millisecond
	reconnectInterval = time.Second
)

// A heartbeatConn keeps open the connection that carried the last acknowledged registration or
// heartbeat, also after a failover. A node takes its close as a sign of a crash.
type heartbeatConn struct {
	conn      *conn
	lastExtra time.Time
}

func (h *heartbeatConn) keep(c *conn) {
	c.users.Add(1)
	h.release()
	h.conn = c
}

func (h *heartbeatConn) release() {
	if h.conn != nil {
		h.conn.release()
		h.conn = nil
	}
}

// sleepUntil returns early if the connection closes, and false if ctx has ended.
func (h *heartbeatConn) sleepUntil(ctx context.Context, due time.Time) bool {
	untilDue, cancel := context.WithDeadline(ctx, due)
	defer cancel()
	if h.conn != nil && h.conn.WaitForStateChange(untilDue, connectivity.Ready) {
		h.release()
		sleep(untilDue, max(rand.N(reconnectJitter), reconnectInterval-time.Since(h.lastExtra)))
		h.lastExtra = time.Now()
	} else {
		<-untilDue.Done()
	}
	return ctx.Err() == nil
}
