// Package internal lets rollcalltest set options that applications cannot.
package internal

// DisableDefaultWait changes a *rollcall.Config, so that its client holds requests only for an
// instance that states a restart timeout.
var DisableDefaultWait func(config any)
