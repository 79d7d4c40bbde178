package rollcall

import (
	"cmp"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"

	"rollcall.local/rollcall/internal"
)

const devEndpoints = "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420"

// Config configures a [Client]. An empty field is read from its environment variable.
type Config struct {
	// Endpoints are the nodes as host:port. A name may resolve to several nodes.
	// Default: ROLLCALL_ENDPOINTS, or the addresses of `rollcall dev`.
	Endpoints []string
	// EndpointOrder is "random" or "listed". Default: ROLLCALL_ENDPOINT_ORDER, or "random".
	EndpointOrder string
	// Namespace defaults to ROLLCALL_NAMESPACE, or "default".
	Namespace string
	// Token is an access token, or the path of a file that is read for every call.
	// Default: ROLLCALL_TOKEN, or ROLLCALL_TOKEN_FILE.
	Token string
	// TLS defaults to ROLLCALL_TLS_CA, ROLLCALL_TLS_CERT and ROLLCALL_TLS_KEY.
	TLS TLS
	// Logger receives outages, rejections and lost registrations. Default: [slog.Default].
	Logger *slog.Logger
	// CacheFile saves the watched lists, so that the client can start while the registry is
	// unavailable. Default: ROLLCALL_CACHE_FILE, or none.
	CacheFile string
	// IgnoreEnvironment disables the environment variables.
	IgnoreEnvironment bool
	// DisableProbation lists and calls only the instances that the registry reports as healthy.
	DisableProbation bool

	noDefaultWait bool
}

func init() {
	internal.DisableDefaultWait = func(config any) { config.(*Config).noDefaultWait = true }
}

func (c Config) withDefaults() (Config, error) {
	c.CacheFile = cmp.Or(c.CacheFile, c.env("CACHE_FILE"))
	c.Namespace = cmp.Or(c.Namespace, c.env("NAMESPACE"), "default")
	c.Token = cmp.Or(c.Token, c.env("TOKEN"), c.env("TOKEN_FILE"))
	c.TLS = cmp.Or(c.TLS, TLS{CA: c.env("TLS_CA"), Cert: c.env("TLS_CERT"), Key: c.env("TLS_KEY")})
	c.Logger = cmp.Or(c.Logger, slog.Default())

	list, err := parseEndpoints(cmp.Or(strings.Join(c.Endpoints, ","), c.env("ENDPOINTS"), devEndpoints))
	if err != nil {
		return c, fmt.Errorf("rollcall: Endpoints (ROLLCALL_ENDPOINTS): %w", err)
	}
	c.Endpoints = list
	switch order := cmp.Or(c.EndpointOrder, c.env("ENDPOINT_ORDER"), "random"); strings.ToLower(order) {
	case "listed":
	case "random":
		shuffle(c.Endpoints)
	default:
		return c, fmt.Errorf(
			"rollcall: EndpointOrder (ROLLCALL_ENDPOINT_ORDER): invalid order %q: use random or listed", order)
	}
	return c, nil
}

func parseEndpoints(text string) ([]string, error) {
	endpoints := strings.Fields(strings.ReplaceAll(text, ",", " "))
	if len(endpoints) == 0 {
		return nil, fmt.Errorf("no address in %q: use host:port", text)
	}
	for _, endpoint := range endpoints {
		host, port, _ := net.SplitHostPort(endpoint)
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 || host == "" {
			return nil, fmt.Errorf("invalid address %q: use host:port, or [address]:port for IPv6", endpoint)
		}
	}
	return endpoints, nil
}

// env strips quotes, which the env files of containers leave in place.
func (c Config) env(name string) string {
	if c.IgnoreEnvironment {
		return ""
	}
	return strings.Trim(os.Getenv("ROLLCALL_"+name), "\"' \t\r\n")
}

func shuffle(list []string) {
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}
