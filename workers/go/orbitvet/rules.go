package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"

	"golang.org/x/tools/go/types/typeutil"
)

const (
	mapOrder   = "the order of a map differs in a replay; use slices.Sorted(maps.Keys(m))"
	useChannel = "a channel blocks a durable function; use futures, or Flow.WaitUntil"
)

// forbidden has the advice for the functions whose names match.
var forbidden = []struct {
	names  *regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`^time\.(Now|Since|Until)$`), "reads the clock, which differs in a replay; use Flow.Now"},
	{
		regexp.MustCompile(`^time\.(Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$`),
		"waits for a timer that is not durable; use Flow.Sleep",
	},
	{
		regexp.MustCompile(`^(math/rand(/v2)?\.(N|Int\w*|Uint\w*|\w*Float\d+|Perm|Shuffle|Read)|crypto/rand\.\w+)$`),
		"is random, and differs in a replay; use Flow.Random, or a step",
	},
	{
		regexp.MustCompile(`(^|/)uuid(/v\d+)?\.New(String|Random|UUID|V[1467])?$`),
		"is random, and differs in a replay; use Flow.UUID",
	},
	{
		regexp.MustCompile(`^(sync\.WaitGroup|golang\.org/x/sync/errgroup\.Group)\.(Go|TryGo)$`),
		"starts a plain goroutine; use orbit.Go",
	},
	{
		regexp.MustCompile(`^(sync\.WaitGroup|golang\.org/x/sync/errgroup\.Group)\.Wait$`),
		"blocks a durable function; use orbit.All",
	},
	{regexp.MustCompile(`^sync\.Cond\.Wait$`), "blocks a durable function; use Flow.WaitUntil"},
}

var lockMethods = regexp.MustCompile(`^sync\.((RW)?Mutex|Locker)\.R?Lock$`)

// check reports the faults in the code of a function, and in the helpers that it calls.
func (c *checker) check(body *ast.BlockStmt) {
	if body == nil || c.checked[body] {
		return
	}
	c.checked[body] = true
	ast.PreorderStack(body, nil, func(node ast.Node, stack []ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncLit:
			if parameters := node.Type.Params.List; len(parameters) == 0 ||
				c.typeName(parameters[0].Type) != "context.Context" {
				c.check(node.Body)
			}
			return false
		case *ast.GoStmt:
			c.report(node.Pos(), "a plain goroutine runs out of turn; use orbit.Go")
			return false
		case *ast.SelectStmt:
			c.report(node.Pos(), "select chooses at random; use orbit.Select or orbit.Race")
			return false
		case *ast.SendStmt:
			c.report(node.Pos(), useChannel)
		case *ast.UnaryExpr:
			if node.Op == token.ARROW {
				c.report(node.Pos(), useChannel)
			}
		case *ast.RangeStmt:
			c.checkRange(node)
		case *ast.DeferStmt:
			c.checkDefer(node)
		case *ast.ExprStmt:
			c.checkDiscarded(node)
		case *ast.CallExpr:
			c.checkCall(node, stack[len(stack)-1])
			c.checkLock(node, body)
		}
		return true
	})
}

// checkLock accepts a lock in code without a Flow, which waits for no step while it holds the lock.
func (c *checker) checkLock(call *ast.CallExpr, body *ast.BlockStmt) {
	if !lockMethods.MatchString(c.callee(call)) {
		return
	}
	for node := range ast.Preorder(body) {
		if name, ok := node.(*ast.Ident); ok && c.typeName(name) == sdk+".Flow" {
			c.report(call.Pos(), "a lock that is held during a step blocks other durable code; "+
				"use a variable, and Flow.WaitUntil")
			return
		}
	}
}

func (c *checker) checkRange(loop *ast.RangeStmt) {
	switch c.TypesInfo.TypeOf(loop.X).Underlying().(type) {
	case *types.Map:
		c.report(loop.Pos(), mapOrder)
	case *types.Chan:
		c.report(loop.Pos(), useChannel)
	}
}

func (c *checker) callee(node ast.Node) string {
	if call, ok := node.(*ast.CallExpr); ok {
		return nameOf(typeutil.Callee(c.TypesInfo, call))
	}
	return ""
}

func (c *checker) checkCall(call *ast.CallExpr, parent ast.Node) {
	name := c.callee(call)
	for _, rule := range forbidden {
		if rule.names.MatchString(name) {
			c.report(call.Pos(), name+" "+rule.advice)
		}
	}
	switch name {
	case "maps.Keys", "maps.Values", "maps.All":
		if outer := c.callee(parent); !strings.HasPrefix(outer, "slices.Sorted") && outer != "maps.Collect" &&
			outer != "maps.Insert" {
			c.report(call.Pos(), mapOrder)
		}
	case sdk + ".Scope", sdk + ".Repeat":
		for _, argument := range call.Args {
			if body, ok := argument.(*ast.FuncLit); ok && c.isolation.has(body) {
				c.checkOuterWrites(body)
			}
		}
	}
	if function := typeutil.StaticCallee(c.TypesInfo, call); function != nil && c.declarations[function] != nil {
		c.check(c.declarations[function].Body)
	}
}

// checkDefer accepts Cancel and the logger, which add no step.
func (c *checker) checkDefer(statement *ast.DeferStmt) {
	for node := range ast.Preorder(statement.Call) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		name := c.callee(call)
		usesFlow := stepMethods.MatchString(name)
		for _, argument := range call.Args {
			usesFlow = usesFlow || c.typeName(argument) == sdk+".Flow"
		}
		if usesFlow {
			c.report(statement.Pos(), "a deferred call adds no step if its code is stopped or cancelled; "+
				"use a compensation with orbit.Always")
			return
		}
	}
}

var stepMethods = regexp.MustCompile(
	`^` + sdk + `\.(Flow\.(Sleep|SleepUntil|Now|Publish|SetAttributes|WaitUntil)|Future\.(Get|Start)|Message\.Reply)$`)

func (c *checker) checkDiscarded(statement *ast.ExprStmt) {
	switch name := c.callee(statement.X); {
	case name == sdk+".Flow.ContinueAsNew":
		c.report(statement.Pos(), "the function continues as new only if it returns this error")
	case strings.HasPrefix(name, sdk+".") && name != sdk+".Go" && name != sdk+".Future.Start" &&
		c.typeName(statement.X) == sdk+".Future":
		c.report(statement.Pos(), "this step never starts; call its Get")
	}
}

func (c *checker) checkOuterWrites(block *ast.FuncLit) {
	for node := range ast.Preorder(block.Body) {
		var targets []ast.Expr
		switch node := node.(type) {
		case *ast.AssignStmt:
			targets = node.Lhs
		case *ast.IncDecStmt:
			targets = []ast.Expr{node.X}
		}
		for _, target := range targets {
			variable, ok := c.TypesInfo.Uses[rootOf(target)].(*types.Var)
			if ok && (variable.Pos() < block.Pos() || variable.Pos() > block.End()) {
				c.report(target.Pos(), "with orbit.IsolatedBlocks, a replay skips this change of "+variable.Name()+
					"; return the value from the block")
			}
		}
	}
}

// rootOf returns a for a.b[c], or nil.
func rootOf(expression ast.Expr) *ast.Ident {
	switch e := ast.Unparen(expression).(type) {
	case *ast.Ident:
		return e
	case *ast.SelectorExpr:
		return rootOf(e.X)
	case *ast.IndexExpr:
		return rootOf(e.X)
	case *ast.StarExpr:
		return rootOf(e.X)
	}
	return nil
}
