// Prints the alternatives of every value that a library hands to a program, one place a line:
//
//   node scripts/api-reference/dist/result-types.js <declaration file of an entry point>...
//
//   index.Queue.new().cancel()<0>: "cancelled" | "dead" | …
//
// A place is a path from an exported value, so renaming a type changes nothing. In a path, `()` is what
// a call returns, `(0)` its first argument, and `<0>` the first type argument, as of a promise or an
// array. The direction turns at each argument: an option is no result, but what a handler gets is one.
//
// It is in this package because the newer TypeScript has no stable API.

import path from 'node:path'

import ts from 'typescript'

const files = process.argv.slice(2)
const program = ts.createProgram(files, {
  strict: true,
  module: ts.ModuleKind.NodeNext,
  lib: ['lib.es2025.d.ts', 'lib.esnext.disposable.d.ts'],
  types: ['node'],
  typeRoots: [path.resolve(import.meta.dirname, '../../../node_modules/@types')],
})
const checker = program.getTypeChecker()
const places = new Map<string, Set<string>>()
/** Each is listed once, under its name, and not wherever an instance occurs. */
const exportedClasses = new Set<ts.Symbol>()

function isForeign(symbol: ts.Symbol | undefined): boolean {
  const source = symbol?.declarations?.[0]?.getSourceFile()
  return source?.fileName.includes('/node_modules/') === true
}

function isPublic(member: ts.Symbol): boolean {
  const declaration = member.declarations?.[0]
  const modifiers = declaration === undefined ? 0 : ts.getCombinedModifierFlags(declaration)
  return (
    !/^(?:#|prototype$)/.test(member.name) &&
    (modifiers & ts.ModifierFlags.Private) === 0 &&
    !isForeign(member) &&
    !member.getJsDocTags().some(({ name }) => name === 'internal')
  )
}

/** The members of a union share their place, so a new variant shows in the field that tells them apart. */
function visit(given: ts.Type, place: string, isResult: boolean, outer: readonly ts.Type[]): void {
  const type = checker.getBaseConstraintOfType(given) ?? given
  if (type.isUnion()) {
    for (const member of type.types) visit(member, place, isResult, outer)
    return
  }
  // What is still generic is the program's own data.
  if ((type.flags & ts.TypeFlags.InstantiableNonPrimitive) !== 0) return
  const isObject = (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0
  if (isResult) {
    const label = isObject ? 'object' : checker.typeToString(type)
    places.set(place, (places.get(place) ?? new Set<string>()).add(label))
  }
  if (!isObject || outer.includes(type)) return
  const isListedElsewhere =
    exportedClasses.has(type.symbol) && !/^\w+\.\w+(?:\.new'*\(\))?$/.test(place)
  if (!isListedElsewhere) visitObject(type, place, isResult, [...outer, type])
}

function visitObject(
  type: ts.Type,
  place: string,
  isResult: boolean,
  outer: readonly ts.Type[],
): void {
  const { objectFlags = 0, target = type } = type as Partial<ts.TypeReference>
  if (
    (objectFlags & ts.ObjectFlags.Reference) !== 0 &&
    (isForeign(type.symbol) || checker.isTupleType(type))
  ) {
    for (const [i, argument] of checker.getTypeArguments(type as ts.TypeReference).entries())
      visit(argument, `${place}<${i}>`, isResult, outer)
    return
  }
  // The type argument of an EventEmitter has the events.
  for (const base of target.getBaseTypes() ?? []) visitObject(base, place, isResult, outer)
  for (const member of type.getProperties().filter(isPublic)) {
    if (hasInternalKey(member)) continue
    const name = member.name.replace(/^__@(\w+)@\d+$/, '[$1]')
    visit(checker.getTypeOfSymbol(member), `${place}.${name}`, isResult, outer)
  }
  const indexed = type.getStringIndexType()
  if (indexed !== undefined) visit(indexed, `${place}.*`, isResult, outer)
  visitCalls(type.getCallSignatures(), place, isResult, outer)
  visitCalls(type.getConstructSignatures(), `${place}.new`, isResult, outer)
}

/** The packages export no symbols, so a program can name only those of the language. */
function hasInternalKey({ name }: ts.Symbol): boolean {
  const key = /^__@(\w+)@\d+$/.exec(name)?.[1]
  return key !== undefined && !(key in Symbol)
}

/** Overloads are counted from the last, so one that is put in front for an opt-in has a place of its own. */
function visitCalls(
  signatures: readonly ts.Signature[],
  place: string,
  isResult: boolean,
  outer: readonly ts.Type[],
): void {
  for (const [overload, signature] of signatures.toReversed().entries()) {
    const call = place + "'".repeat(overload)
    visit(signature.getReturnType(), `${call}()`, isResult, outer)
    for (const [i, parameter] of signature.parameters.entries())
      visit(checker.getTypeOfSymbol(parameter), `${call}(${i})`, !isResult, outer)
  }
}

const exported = files.flatMap((file) => {
  const source = program.getSourceFile(file)
  if (source === undefined) throw new Error(`${file} does not exist`)
  return checker.getExportsOfModule(checker.getSymbolAtLocation(source)!).map((symbol) => ({
    place: `${path.basename(file, '.d.ts')}.${symbol.name}`,
    symbol: (symbol.flags & ts.SymbolFlags.Alias) === 0 ? symbol : checker.getAliasedSymbol(symbol),
  }))
})
for (const { symbol } of exported)
  if ((symbol.flags & ts.SymbolFlags.Class) !== 0) exportedClasses.add(symbol)
for (const { place, symbol } of exported)
  if ((symbol.flags & ts.SymbolFlags.Value) !== 0)
    visit(checker.getTypeOfSymbol(symbol), place, true, [])
const lines = [...places].map(
  ([place, labels]) => `${place}: ${[...labels].toSorted().join(' | ')}\n`,
)
process.stdout.write(lines.toSorted().join(''))
