package main

import (
	"go/ast"
	"go/types"

	"golang.org/x/tools/go/types/typeutil"
)

// isolation finds the code of the functions that have orbit.IsolatedBlocks, and all code that it refers to.
type isolation struct {
	info *types.Info
	// values has the body of each function, and the expressions that are assigned to each func variable.
	values  map[types.Object][]ast.Node
	reached map[ast.Node]bool
	// isEverywhere means that the option is used apart from its code, so any function may have it.
	isEverywhere bool
}

func findIsolation(info *types.Info, files []*ast.File) *isolation {
	s := &isolation{info: info, values: map[types.Object][]ast.Node{}, reached: map[ast.Node]bool{}}
	for _, file := range files {
		for node := range ast.Preorder(file) {
			s.index(node)
		}
	}
	for _, file := range files {
		ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
			call, ok := node.(*ast.CallExpr)
			if ok && nameOf(typeutil.Callee(info, call)) == sdk+".IsolatedBlocks" && !s.reachCode(stack[len(stack)-1]) {
				s.isEverywhere = true
			}
			return true
		})
	}
	return s
}

func (s *isolation) has(block *ast.FuncLit) bool { return s.isEverywhere || s.reached[block] }

func (s *isolation) index(node ast.Node) {
	add := func(name *ast.Ident, value ast.Node) {
		if object := s.info.ObjectOf(name); object != nil && isFunc(object.Type()) {
			s.values[object] = append(s.values[object], value)
		}
	}
	switch node := node.(type) {
	case *ast.FuncDecl:
		if node.Body != nil {
			add(node.Name, node.Body)
		}
	case *ast.ValueSpec:
		for i, value := range node.Values {
			add(node.Names[i], value)
		}
	case *ast.AssignStmt:
		for i, value := range node.Rhs {
			if name, ok := node.Lhs[i].(*ast.Ident); ok {
				add(name, value)
			}
		}
	}
}

// reachCode marks the func arguments of the call that takes the option. It is false if their code is unknown.
func (s *isolation) reachCode(parent ast.Node) (isKnown bool) {
	if call, ok := parent.(*ast.CallExpr); ok {
		for _, argument := range call.Args {
			// The call of an option is no code, even if its type is a func.
			if _, isCall := argument.(*ast.CallExpr); !isCall && isFunc(s.info.TypeOf(argument)) {
				isKnown = s.reach(argument) || isKnown
			}
		}
	}
	return isKnown
}

// reach marks a node and the code that it refers to, and reports whether that has a function.
func (s *isolation) reach(root ast.Node) (hasCode bool) {
	if s.reached[root] {
		return true
	}
	for node := range ast.Preorder(root) {
		switch node := node.(type) {
		case *ast.FuncLit, *ast.BlockStmt:
			s.reached[node], hasCode = true, true
		case *ast.Ident:
			s.reached[root] = true
			for _, value := range s.values[originOf(s.info.Uses[node])] {
				hasCode = s.reach(value) || hasCode
			}
		}
	}
	return hasCode
}

// originOf returns the declared function for an instance of a generic one.
func originOf(object types.Object) types.Object {
	if function, ok := object.(*types.Func); ok {
		return function.Origin()
	}
	return object
}

func isFunc(t types.Type) bool {
	_, ok := t.Underlying().(*types.Signature)
	return ok
}
