package rollcall

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rollcall.local/rollcall/internal/wire"
)

// A reporter sends the results of one reported check, in order.
type reporter struct {
	sending chan struct{} // A cancellable lock.
	// The latest result, guarded by the registration's lock.
	status CheckStatus
	output string
}

// Report sets the status of the [ReportedCheck] with this name, with a reason of at most 512 bytes.
// It retries until ctx ends. A re-registration repeats the latest report.
func (r *Registration) Report(ctx context.Context, check string, status CheckStatus, output string) error {
	one := r.reporters[check]
	if one == nil {
		return fmt.Errorf("rollcall: %q is not a reported check of %s: use one of %q",
			check, r.ID(), slices.Sorted(maps.Keys(r.reporters)))
	}
	if status != Passing && status != Warning && status != Critical {
		return fmt.Errorf("rollcall: invalid check status %d: use Passing, Warning or Critical", status)
	}
	r.mu.Lock()
	one.status, one.output = status, strings.ToValidUTF8(output, "\uFFFD")
	r.mu.Unlock()
	return r.sendReport(ctx, check)
}

func (r *Registration) sendReport(ctx context.Context, check string) error {
	one := r.reporters[check]
	select {
	case one.sending <- struct{}{}:
		defer func() { <-one.sending }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return r.update(ctx, "report check", func() *rpc {
		r.mu.Lock()
		defer r.mu.Unlock()
		return &rpc{method: "Registry/ReportCheck", response: &wire.ReportCheckResponse{}, request: &wire.ReportCheckRequest{
			Namespace: r.record.Namespace, InstanceId: r.ID(), Generation: r.Generation(),
			Check: check, Status: wire.CheckStatus(one.status), Output: one.output,
		}}
	})
}

// resendReports follows a registration, because a lost instance has lost its results too. The
// application's next report returns any rejection.
func (r *Registration) resendReports() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for check, one := range r.reporters {
		if one.status != 0 {
			go r.sendReport(r.ctx, check)
		}
	}
}
