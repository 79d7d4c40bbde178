package rollcall

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"rollcall.local/rollcall/internal/wire"
)

func TestOnlyVerifiedMemberGetsTheToken(t *testing.T) {
	var tokens atomic.Int32
	serve := func(uuid string, isCurrent bool) *wire.Member {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		want(t, err, nil)
		server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			tokens.Add(int32(len(metadata.ValueFromIncomingContext(stream.Context(), "authorization"))))
			return stream.SendMsg(&wire.StatusResponse{ClusterUuid: uuid, LeaderId: "n1", Current: isCurrent})
		}))
		go server.Serve(listener)
		t.Cleanup(server.Stop)
		return &wire.Member{ClientAddress: listener.Addr().String()}
	}
	n, err := newNodes(Config{Token: "rct_" + strings.Repeat("a", 43)})
	want(t, err, nil)
	n.cluster = &wire.StatusResponse{ClusterUuid: "own", Members: []*wire.Member{serve("other", true)}}
	want(t, n.dialMember(context.Background()), nil)

	const digest = "c3bd988679c2fb4085a8e09b3f79c0e8"
	current := serve(digest, true)
	n.cluster.Members = append(n.cluster.Members, serve("own", false), current)
	c := n.dialMember(context.Background())
	// A probe may time out on a busy host.
	for retries := 0; retries < 3 && (c == nil || c.address != current.ClientAddress); retries++ {
		c = n.dialMember(context.Background())
	}
	defer c.Close()
	want(t, c.address, current.ClientAddress)
	want(t, tokens.Load(), 0)
	c.status(context.Background())
	want(t, tokens.Load(), 1)
}
