// Command orbitvet finds code in durable functions that a replay would not repeat.
//
//	go vet -vettool="$(which orbitvet)" ./...
//
// It checks each function that has a *orbit.Flow parameter, and the functions of the same package that those call. It
// skips function literals whose first parameter is a context.Context, because those are the bodies of steps. The
// comment //orbit:deterministic on a line, or on the line before it, accepts that line.
package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"

	"golang.org/x/tools/go/analysis"
	"golang.org/x/tools/go/analysis/unitchecker"
)

const (
	sdk       = "orbit-sdk/orbit"
	directive = "//orbit:deterministic"
)

func main() {
	unitchecker.Main(&analysis.Analyzer{
		Name: "orbit",
		Doc:  "find clocks, random numbers, map iteration, select and go statements in durable functions",
		Run:  run,
	})
}

// checker has the state of one package.
type checker struct {
	*analysis.Pass
	declarations map[*types.Func]*ast.FuncDecl
	checked      map[*ast.BlockStmt]bool
	accepted     map[line]bool
	// isolation has the blocks that promise to change no outer variable.
	isolation *isolation
}

type line struct {
	file   string
	number int
}

func run(pass *analysis.Pass) (any, error) {
	if pass.Pkg.Path() == sdk {
		return nil, nil
	}
	c := &checker{
		Pass: pass, declarations: map[*types.Func]*ast.FuncDecl{}, checked: map[*ast.BlockStmt]bool{},
		accepted: map[line]bool{}, isolation: findIsolation(pass.TypesInfo, pass.Files),
	}
	for _, file := range pass.Files {
		c.index(file)
	}
	for _, file := range pass.Files {
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.FuncDecl:
				c.checkIfDurable(node.Type, node.Body)
			case *ast.FuncLit:
				c.checkIfDurable(node.Type, node.Body)
			}
		}
	}
	return nil, nil
}

func (c *checker) index(file *ast.File) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			if object, ok := c.TypesInfo.Defs[function.Name].(*types.Func); ok {
				c.declarations[object] = function
			}
		}
	}
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if at := c.Fset.Position(comment.Pos()); strings.HasPrefix(comment.Text, directive) {
				c.accepted[line{at.Filename, at.Line}], c.accepted[line{at.Filename, at.Line + 1}] = true, true
			}
		}
	}
}

func (c *checker) checkIfDurable(signature *ast.FuncType, body *ast.BlockStmt) {
	for _, parameter := range signature.Params.List {
		if c.typeName(parameter.Type) == sdk+".Flow" {
			c.check(body)
		}
	}
}

func (c *checker) report(at token.Pos, message string) {
	if position := c.Fset.Position(at); !c.accepted[line{position.Filename, position.Line}] {
		c.Report(analysis.Diagnostic{Pos: at, Message: message})
	}
}

// typeName returns PATH.NAME for a named type or a pointer to one.
func (c *checker) typeName(expression ast.Expr) string {
	return nameOfType(c.TypesInfo.TypeOf(expression))
}

func nameOfType(t types.Type) string {
	if pointer, ok := types.Unalias(t).(*types.Pointer); ok {
		t = pointer.Elem()
	}
	if named, ok := types.Unalias(t).(*types.Named); ok {
		return nameOf(named.Obj())
	}
	return ""
}

// nameOf returns PATH.NAME, or PATH.TYPE.NAME for a method.
func nameOf(object types.Object) string {
	if object == nil || object.Pkg() == nil {
		return ""
	}
	if function, ok := object.(*types.Func); ok && function.Signature().Recv() != nil {
		return nameOfType(function.Signature().Recv().Type()) + "." + object.Name()
	}
	return object.Pkg().Path() + "." + object.Name()
}
