// Prints the exported API of the Go package in a directory, one line per name, with its type.
package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	pkg, err := build.ImportDir(os.Args[1], 0)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("package", pkg.Name)
	for _, name := range pkg.GoFiles {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(pkg.Dir, name), nil, 0)
		if err != nil {
			log.Fatal(err)
		}
		ast.FileExports(file)
		for _, declaration := range file.Decls {
			switch declaration := declaration.(type) {
			case *ast.FuncDecl:
				printFunc(declaration)
			case *ast.GenDecl:
				for _, spec := range declaration.Specs {
					printSpec(declaration.Tok, spec)
				}
			}
		}
	}
}

func printFunc(function *ast.FuncDecl) {
	name := function.Name.Name
	if function.Recv != nil {
		receiver := typesOf(function.Recv)
		if !token.IsExported(strings.TrimPrefix(receiver, "*")) {
			return
		}
		name = "(" + receiver + ") " + name
	}
	fmt.Printf("func %s(%s) (%s)\n", name, typesOf(function.Type.Params), typesOf(function.Type.Results))
}

func printSpec(keyword token.Token, spec ast.Spec) {
	switch spec := spec.(type) {
	case *ast.ValueSpec:
		for _, name := range spec.Names {
			fmt.Println(keyword, name)
		}
	case *ast.TypeSpec:
		structure, isStruct := spec.Type.(*ast.StructType)
		if !isStruct {
			fmt.Println("type", spec.Name, types.ExprString(spec.Type))
			return
		}
		fmt.Println("type", spec.Name, "struct")
		for _, field := range structure.Fields.List {
			for _, name := range field.Names {
				fmt.Printf("field %s.%s %s\n", spec.Name, name, types.ExprString(field.Type))
			}
		}
	}
}

// typesOf omits the names of parameters, on which callers do not depend.
func typesOf(fields *ast.FieldList) string {
	if fields == nil {
		return ""
	}
	var all []string
	for _, field := range fields.List {
		for range max(1, len(field.Names)) {
			all = append(all, types.ExprString(field.Type))
		}
	}
	return strings.Join(all, ", ")
}
