package rollcall

// maxCredit caps the requests that an instance gets back after it was overloaded.
const maxCredit = 256

// balance returns the drawn endpoint, or another one if requests accumulate at the drawn one. It
// gets those requests back later, so that weights hold over time. The caller holds the lock.
func (v *view) balance(drawn *endpoint, eligible func(*endpoint) bool) *endpoint {
	if drawn.credit >= 0 && v.inFlight[targetOf(drawn.Instance)] < 2 {
		return drawn
	}
	t := v.currentTable()
	isOther := func(e *endpoint) bool { return e != drawn && !e.breaker.isOpen() && eligible(e) }
	other := t.drawNear(drawn, isOther)
	if other == nil {
		return drawn
	}
	if !v.isOverloaded(drawn, other) {
		if drawn.credit >= 0 {
			return drawn
		}
		if other = t.drawAmong(isOther); other.credit <= 0 || v.isOverloaded(other, drawn) {
			return drawn
		}
	}
	if drawn.credit < maxCredit {
		drawn.credit++
		other.credit--
	}
	return other
}

// isOverloaded reports whether one has more than twice the load of other, relative to their weights.
func (v *view) isOverloaded(one, other *endpoint) bool {
	load, otherLoad := int64(v.inFlight[targetOf(one.Instance)]), int64(v.inFlight[targetOf(other.Instance)])
	return load > 1 && (load+1)*int64(other.Weight) > 2*(otherLoad+1)*int64(one.Weight)
}
