module interop

go 1.27

// The version that docs/reference/consul-migration.md lists as compatible.
require github.com/hashicorp/consul/api v1.34.5
