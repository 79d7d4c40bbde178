module interop

go 1.27

// The version that docs/guides/consul.md lists as compatible.
require github.com/hashicorp/consul/api v1.34.5
