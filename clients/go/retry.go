package rollcall

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"rollcall.local/rollcall/internal/wire"
)

// A node reports a missing quorum within 2 s, so one that takes longer than this is stuck.
const attemptTimeout = 3 * time.Second

// An rpc is a unary call. All its attempts send the same request, and so the same request id.
type rpc struct {
	method            string
	request, response proto.Message
	timeout           time.Duration // Of one attempt. Default: attemptTimeout.
	onSuccess         func(*conn)   // Optional.
	address           string        // Set to the node of the last attempt.
	maybeApplied      bool          // An attempt was sent, and got no definite response.
}

// call retries on one node after another, until a node accepts or rejects the call or ctx ends.
// A node with a wrong clock rejects valid tokens, so that rejection counts once all had their turn.
func (n *nodes) call(ctx context.Context, call *rpc) error {
	_, isWrite := call.request.(interface{ GetRequestId() string })
	isWrite = isWrite || call.method == "Registry/ReportCheck"
	denials := 0
	for failures := 0; ; failures++ {
		err := n.attempt(ctx, call, failures == 0)
		if status.Code(err) == codes.Unauthenticated {
			if denials++; denials < n.count() && ctx.Err() == nil {
				continue
			}
		}
		switch {
		case err == nil:
			if failures > len(n.endpoints) {
				n.log.Info("rollcall: the registry is available again", "method", call.method)
			}
			return nil
		case isRejection(err):
			// A denial does not show whether an earlier attempt was applied.
			if !call.maybeApplied || !isDenial(err) {
				return err
			}
		case sleep(ctx, retryDelay(failures, time.Second)):
			if failures == len(n.endpoints) && denials == 0 {
				n.log.Warn("rollcall: the registry is unavailable, retrying", "method", call.method, "error", err)
			}
			continue
		default:
			err = fmt.Errorf("%w (last attempt: %w)", context.Cause(ctx), err)
		}
		if isWrite {
			return fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
		}
		return err
	}
}

func (n *nodes) attempt(ctx context.Context, call *rpc, isFirst bool) error {
	c, err := n.acquire(ctx)
	if err != nil {
		return err
	}
	defer c.release()
	call.address = c.address
	timeout := cmp.Or(call.timeout, attemptTimeout)
	if deadline, ok := ctx.Deadline(); ok && isFirst && call.timeout == 0 && n.count() > 1 {
		// Leaves time for a second node.
		timeout = min(timeout, max(time.Second, time.Until(deadline)/2))
	}
	attemptCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var node peer.Peer // Stays empty without a connection.
	err = c.Invoke(attemptCtx, "/rollcall.v1."+call.method, call.request, call.response, grpc.Peer(&node))
	call.maybeApplied = call.maybeApplied || (node.Addr != nil && !isRejection(err))
	if err == nil && call.onSuccess != nil {
		call.onSuccess(c)
	}
	// A node without a quorum also responds to Status.
	if err == nil && call.method != "Cluster/Status" {
		heartbeat, _ := call.response.(*wire.HeartbeatResponse)
		n.observe(c, heartbeat.GetMembershipIndex())
	}
	// New connections would add to the load of a cluster that is at a limit.
	if dependsOnNode(err) && status.Code(err) != codes.ResourceExhausted && ctx.Err() != context.Canceled {
		n.failOver(c)
	}
	return err
}

// isRejection reports whether an immediate retry is pointless.
func isRejection(err error) bool {
	switch status.Code(err) {
	case codes.InvalidArgument, codes.NotFound, codes.AlreadyExists, codes.FailedPrecondition,
		codes.OutOfRange, codes.Unimplemented, codes.Unauthenticated, codes.PermissionDenied:
		return true
	}
	return false
}

func isDenial(err error) bool {
	return status.Code(err) == codes.Unauthenticated || status.Code(err) == codes.PermissionDenied
}

// dependsOnNode reports whether another node, or a new TLS handshake, may give another result.
func dependsOnNode(err error) bool {
	switch status.Code(err) {
	case codes.OK, codes.InvalidArgument, codes.NotFound, codes.PermissionDenied:
		return false
	}
	return !isOtherGeneration(err)
}

func isOtherGeneration(err error) bool {
	s := status.Convert(err)
	return s.Code() == codes.FailedPrecondition && strings.HasPrefix(s.Message(), "generation:")
}

// requestID relies on the runtime's generator, which is ChaCha8 with a seed from the system.
func requestID() string { return fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64()) }

// retryDelay is exponential backoff with full jitter.
func retryDelay(failures int, limit time.Duration) time.Duration {
	return rand.N(min(limit, 25*time.Millisecond<<min(failures, 10)))
}

// sleep returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
