package tsq_test

// The walk calls every exported function and method with each odd value in each parameter and in each
// field of its options. A new method or field joins by itself. A new function or type of parameter
// fails the walk until walk_values_test.go has it. scripts/go-walk.full.test.ts runs this in "npm test".

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// exported lists functions as "Name" and methods as "Type.Name", from the source.
func exported() (names []string) {
	for _, path := range slices.Concat(must(filepath.Glob("*.go")), must(filepath.Glob("*/*.go"))) {
		// A Broker starts processes, and tsqotel is another module. interop/libraries tests both.
		if strings.HasSuffix(path, "_test.go") || path == "tsqtest/broker.go" || filepath.Dir(path) == "tsqotel" {
			continue
		}
		for _, declaration := range must(parser.ParseFile(token.NewFileSet(), path, nil, 0)).Decls {
			f, ok := declaration.(*ast.FuncDecl)
			if !ok || !f.Name.IsExported() {
				continue
			}
			if f.Recv == nil {
				names = append(names, f.Name.Name)
			} else if receiver := typeName(f.Recv.List[0].Type); ast.IsExported(receiver) {
				names = append(names, receiver+"."+f.Name.Name)
			}
		}
	}
	return names
}

func typeName(expression ast.Expr) string {
	switch e := expression.(type) {
	case *ast.StarExpr:
		return typeName(e.X)
	case *ast.IndexExpr:
		return typeName(e.X)
	}
	return expression.(*ast.Ident).Name
}

// callable returns a function. That of a method takes the receiver first.
func callable(t *testing.T, name string) reflect.Value {
	t.Helper()
	owner, methodName, isMethod := strings.Cut(name, ".")
	listed, ok := entryPoints[owner]
	if !ok {
		t.Fatalf("add %s to entryPoints", owner)
	}
	if !isMethod {
		return reflect.ValueOf(listed)
	}
	method, _ := reflect.TypeOf(listed).MethodByName(methodName)
	return method.Func
}

// A variation changes one place in the arguments: a parameter, or a field at any depth.
type variation struct {
	place string // such as "QueueOptions.Schedules.Every"
	field string // empty for a parameter
	input input
	apply func(argument reflect.Value)
}

func variationsOf(t *testing.T, place, field string, kind reflect.Type) (all []variation) {
	for _, in := range inputsFor(t, place, field, kind) {
		all = append(all, variation{place, field, in, func(target reflect.Value) {
			if target.SetZero(); in.value != nil {
				target.Set(reflect.ValueOf(in.value).Convert(kind))
			}
		}})
	}
	options := optionsIn(kind)
	if options == nil {
		return all
	}
	for i := range options.NumField() {
		f := options.Field(i)
		for _, v := range variationsOf(t, nameOf(options)+"."+f.Name, f.Name, f.Type) {
			inner := v.apply
			v.apply = func(target reflect.Value) { change(target, func(s reflect.Value) { inner(s.Field(i)) }) }
			all = append(all, v)
		}
	}
	return all
}

// optionsIn returns the struct of options that a type is or holds, or nil.
func optionsIn(kind reflect.Type) reflect.Type {
	if slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, kind.Kind()) {
		kind = kind.Elem()
	}
	if kind.Kind() != reflect.Struct || !strings.HasPrefix(kind.PkgPath(), "tsq.") {
		return nil
	}
	// A Child has the options that hold it, so the walk would never end.
	if _, hasMethods := entryPoints[nameOf(kind)]; hasMethods || nameOf(kind) == "Child" {
		return nil
	}
	return kind
}

func nameOf(kind reflect.Type) string {
	name, _, _ := strings.Cut(kind.Name(), "[")
	return name
}

// change edits the struct that a value is, points to, or has as its first element.
func change(target reflect.Value, edit func(reflect.Value)) {
	switch target.Kind() {
	case reflect.Slice:
		edit(target.Index(0))
	case reflect.Map:
		key, element := target.MapKeys()[0], reflect.New(target.Type().Elem()).Elem()
		element.Set(target.MapIndex(key))
		edit(element)
		target.SetMapIndex(key, element)
	default:
		edit(reflect.Indirect(target))
	}
}

// run makes one call in a new world, with a variation of one argument unless that is nil.
func run(t *testing.T, name string, index int, v *variation) (o outcome) {
	w, f := newWorld(), callable(t, name)
	defer w.stop()
	if strings.HasPrefix(name, "Queue.Watch") || strings.HasPrefix(name, "ResultOf") {
		w.finishJob()
	}
	args := make([]reflect.Value, f.Type().NumIn())
	for i := range args {
		args[i] = reflect.New(f.Type().In(i)).Elem()
		args[i].Set(reflect.ValueOf(w.usual(t, args[i].Type())))
	}
	if v != nil {
		v.apply(args[index])
	}
	defer func() {
		if p := recover(); p != nil {
			o.panicked = fmt.Sprint(p)
		}
	}()
	return w.outcomeOf(name, f.Call(args))
}

func TestWalk(t *testing.T) {
	unused := maps.Clone(seenElsewhere)
	for _, name := range exported() {
		f, usual := callable(t, name), run(t, name, 0, nil)
		if usual.panicked+usual.said != "" {
			t.Errorf("%s with usual arguments: %+v", name, usual)
		}
		if again := run(t, name, 0, nil); again != usual {
			t.Errorf("%s differs by chance, which would hide an ignored option:\n%+v\n%+v", name, usual, again)
		}
		if f.Type().IsVariadic() {
			t.Errorf("%s is variadic, so the compiler cannot catch an extra argument", name)
		}
		for i := range f.Type().NumIn() {
			for _, v := range variationsOf(t, fmt.Sprint(name, "#", i), "", f.Type().In(i)) {
				delete(unused, v.place)
				o := run(t, name, i, &v)
				if problem := judge(name, v, o, usual); problem != "" {
					t.Errorf("%s with %s = %#v: %s; it said %q", name, v.place, v.input.value, problem, o.said)
				}
			}
		}
	}
	equal(t, unused, map[string]string{})
}

func judge(name string, v variation, o, usual outcome) string {
	_, isDuration := v.input.value.(time.Duration)
	switch {
	case o.panicked != "" || strings.Contains(o.said, "runtime error"):
		return "it has panicked: " + o.panicked
	case o.said != "" && !strings.Contains(o.said, "tsq") && !strings.HasPrefix(name, "Headers.") && !strings.HasPrefix(name, "Settings."):
		return "the message is not the library's own"
	case v.input.want == message && o.said == "" && !isPassive(name):
		return "it was accepted silently"
	case v.input.want == message && v.field != "" && v.field != "Data" && !strings.Contains(o.said, v.field):
		return "the message does not name the field"
	case v.input.want == message && isDuration && isTiny(v.input.value) && !isPassive(name) && !strings.Contains(o.said, "time.Second"):
		return "the message does not say how to write a duration"
	case v.input.want == effect && o == usual && seenElsewhere[v.place] == "" && !isPassive(name):
		return "it was ignored"
	}
	return ""
}

func isTiny(value any) bool { return value.(time.Duration) > 0 && value.(time.Duration) < time.Second }

// isPassive reports whether a method only serves an interface or reads, and so has nothing to refuse.
func isPassive(name string) bool {
	owner, _, _ := strings.Cut(name, ".")
	return slices.Contains([]string{"Error", "ResultError", "Headers", "Message", "Settings", "Stopping", "IsLastAttempt", "MarkCompleted", "BatchErrors"}, owner) ||
		slices.Contains([]string{"Consumer.Connected", "Consumer.Pause", "Consumer.Resume"}, name) ||
		name == "UpdateProgress" || // outside a worker; see TestProgressIsCheckedThrottledAndRepeated

		name == "Client.Close" || name == "Server.Jobs"
}
