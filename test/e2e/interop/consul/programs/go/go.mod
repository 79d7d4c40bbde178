module interop

go 1.26.7

require github.com/hashicorp/consul/api v1.34.5
