package rollcall

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
)

// A streamedBody is a request body that cannot be replayed. net/http closes it after a failed dial,
// so Close is deferred for as long as another attempt could use it.
type streamedBody struct {
	source io.ReadCloser

	mu                    sync.Mutex
	isCommitted, isClosed bool
}

func (b *streamedBody) Read(p []byte) (int, error) {
	b.commit()
	return b.source.Read(p)
}

func (b *streamedBody) Close() error { return b.set(&b.isClosed, true) }
func (b *streamedBody) commit()      { _ = b.set(&b.isCommitted, true) }
func (b *streamedBody) reopen()      { _ = b.set(&b.isClosed, false) }

func (b *streamedBody) set(flag *bool, to bool) error {
	b.mu.Lock()
	isChange := *flag != to
	*flag = to
	closes := isChange && b.isCommitted && b.isClosed
	b.mu.Unlock()
	if closes {
		return b.source.Close()
	}
	return nil
}

func (b *streamedBody) isUnread() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.isCommitted
}

func closeBody(request *http.Request) {
	if request.Body != nil {
		_ = request.Body.Close()
	}
}

// trackBody releases the attempt and ctx when the response ends.
func trackBody(ctx context.Context, cancel context.CancelFunc, a *attempt, response *http.Response) {
	end := func(err error) {
		if err != io.EOF {
			a.record(a.outcomeOf(ctx, err))
		}
		a.release()
	}
	if connection, ok := response.Body.(io.ReadWriteCloser); ok {
		// An upgraded connection outlives ctx.
		response.Body = &upgradedBody{trackedBody{connection, func(error) { a.release() }, cancel}, connection}
	} else if response.Body == nil || response.Body == http.NoBody {
		a.release()
		cancel()
	} else {
		detach := context.AfterFunc(ctx, func() { end(ctx.Err()) })
		response.Body = &trackedBody{response.Body, func(err error) { detach(); end(err) }, cancel}
	}
}

type trackedBody struct {
	io.ReadCloser
	end    func(error)
	cancel context.CancelFunc
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.end(err)
	}
	return n, err
}

func (b *trackedBody) Close() error {
	defer b.cancel()
	b.end(io.EOF) // First, so that an interrupted Read does not count as a failure.
	return b.ReadCloser.Close()
}

type upgradedBody struct {
	trackedBody
	io.Writer
}

// CloseWrite lets httputil.ReverseProxy forward a half-close.
func (b *upgradedBody) CloseWrite() error {
	if connection, ok := b.Writer.(interface{ CloseWrite() error }); ok {
		return connection.CloseWrite()
	}
	return fmt.Errorf("CloseWrite: %w", http.ErrNotSupported)
}
