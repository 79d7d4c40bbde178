// Generates the Go messages of registry.proto without protoc. The argument is the proto directory.
package main

import (
	"context"
	"log"
	"os"

	"github.com/bufbuild/protocompile"
	gengo "google.golang.org/protobuf/cmd/protoc-gen-go/internal_gengo"
	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/pluginpb"
)

func main() {
	const name = "rollcall/v1/registry.proto"
	resolver := &protocompile.SourceResolver{ImportPaths: os.Args[1:]}
	files, err := (&protocompile.Compiler{Resolver: resolver}).Compile(context.Background(), name)
	check(err)
	request := &pluginpb.CodeGeneratorRequest{FileToGenerate: []string{name}}
	request.ProtoFile = append(request.ProtoFile, protodesc.ToFileDescriptorProto(files[0]))
	plugin, err := protogen.Options{}.New(request)
	check(err)
	content, err := gengo.GenerateFile(plugin, plugin.Files[0]).Content()
	check(err)
	check(os.MkdirAll("rollcallv1", 0o755))
	check(os.WriteFile("rollcallv1/registry.pb.go", content, 0o644))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
