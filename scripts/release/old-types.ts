// Type-checks programs that were written for a release against the package of this checkout:
//
//   node scripts/dist/release/old-types.js <built checkout of the release>
//
// The programs are the release's examples, its tests of the public API, and assignments between the two versions of every
// export. They are compiled against both packages, and only an error that the release lacks counts. So it does not matter
// that a test imports helpers that are not there, or that an example has no type annotations.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import path from 'node:path'

import { TempFolder } from '@tsq/testing'

import { ENTRY_POINTS, root } from './manifests.ts'

/** The types that programs make. They only read the others. */
const INPUT =
  /(?:^Job|Options|Handler|Connection|Definition|Declaration|Filter|Change|Changes|Logger|Schema|Tracing|Config|Position)$/
/** An export is a value, a type or a generic type. The forms that it lacks fail against both packages. */
const FORMS = ['typeof %', '%', '%<Sample>']
const PROGRAM_FOLDERS = ['examples', 'e2e', 'packages/tsq/test', 'packages/client/examples']
const DECLARATIONS = 'dist/tsq/dist'
const PRIVATE_MEMBER = /^ *(?:#private|private .*);\n/gm
const PUBLIC_IMPORT = /from '(?:tsq|@tsq\/client|(?:\.\.\/)+src\/index\.ts)'/g

const [release = ''] = process.argv.slice(2)
assert.ok(release !== '', 'usage: old-types.js <built checkout of the release>')
using project = new TempFolder('old-types')

function write(file: string, text: string): void {
  mkdirSync(path.dirname(project.at(file)), { recursive: true })
  writeFileSync(project.at(file), text)
}

function readFiles(folder: string, pattern: RegExp): [file: string, text: string][] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((file) => pattern.test(file) && !/^(?:dist|cjs)\/|node_modules/.test(file))
    .map((file) => [file, readFileSync(path.join(folder, file), 'utf8')])
}

/**
 * A program cannot make an instance of a class with private members itself, so a further getter breaks nothing.
 * Without those members, it would keep the release's instances from being passed in.
 */
function withoutNewGetters(file: string, text: string): string {
  const released = path.join(release, DECLARATIONS, file)
  if (!existsSync(released) || text.search(PRIVATE_MEMBER) < 0) return text
  const earlier = readFileSync(released, 'utf8')
  return text.replaceAll(/^ +get (\w+)\(\).*;\n/gm, (line, name: string) =>
    earlier.includes(name) ? line : '',
  )
}

/** Leaves out internal members. Private ones and unique symbols would make a type assignable only to itself. */
function copyDeclarations(checkout: string, into: string): void {
  for (const [file, text] of readFiles(path.join(checkout, DECLARATIONS), /\.d\.ts$/)) {
    const open = withoutNewGetters(file, text.replaceAll(/(?<=@internal\s+\*\/\n) +.*;\n/g, ''))
      .replaceAll(PRIVATE_MEMBER, '')
      .replaceAll(/(\w+): unique symbol/g, "$1: '$1'")
    write(`${into}/${file}`, open)
  }
}

function copyPrograms(): number {
  let count = 0
  for (const folder of PROGRAM_FOLDERS) {
    for (const [file, text] of readFiles(path.join(release, folder), /\.[jt]s$/)) {
      const isUser = text.search(PUBLIC_IMPORT) >= 0 || text.includes("from './")
      if (!isUser) continue
      // A test that lists every option is meant to fail for a new one.
      const program = text.replaceAll('satisfies Required<', 'satisfies Partial<')
      write(`programs/${folder}/${file}`, program.replaceAll(PUBLIC_IMPORT, "from 'tsq'"))
      count += 1
    }
  }
  return count
}

function exportsOf(entry: string): string[] {
  const text = readFileSync(path.join(release, 'e2e/compatibility/surface.txt'), 'utf8')
  const name = { index: 'tsq', nsqjs: '@tsq/client/nsqjs', memberlist: '@tsq/memberlist' }[entry]
  return [...text.matchAll(new RegExp(`^export ${name} (\\w+)$`, 'gm'))].map((match) => match[1]!)
}

function writeAssignments(entry: string): void {
  const assignments = exportsOf(entry).flatMap((name) =>
    FORMS.map((form) => {
      const [old, current] = ['Old', 'New'].map((side) => form.replace('%', `${side}.${name}`))
      const [from, to] = INPUT.test(name) ? [old, current] : [current, old]
      return `void ((value: ${from}): ${to} => value)`
    }),
  )
  const lines = [
    `import type * as Old from '../old/src/${entry}.js'`,
    `import type * as New from 'tsq/${entry}'`,
    'type Sample = { mail: { to: string }; sum: number }',
    'void ((value: typeof New): typeof Old => value)',
  ]
  write(`programs/${entry}.ts`, [...lines, ...assignments].join('\n'))
}

/** Returns the errors by their position. */
function compile(declarations: string): Map<string, string> {
  const compilerOptions = {
    strict: true,
    exactOptionalPropertyTypes: true,
    target: 'ES2025',
    lib: ['ES2025', 'ESNext.Disposable'],
    module: 'NodeNext',
    types: ['node'],
    checkJs: true,
    allowImportingTsExtensions: true,
    skipLibCheck: true,
    noEmit: true,
    paths: { tsq: [`./${declarations}/src/index.d.ts`], 'tsq/*': [`./${declarations}/src/*.d.ts`] },
  }
  write('tsconfig.json', JSON.stringify({ compilerOptions, include: ['programs'] }))
  const tsc = path.join(root, 'node_modules/typescript/bin/tsc')
  const options = { cwd: project.path, encoding: 'utf8', maxBuffer: Infinity } as const
  const { stdout, stderr } = spawnSync(process.execPath, [tsc], options)
  // The compiler checks no types after a syntax error, and none of a package that it cannot find.
  assert.match(
    stdout,
    /^programs\/canary\.ts.*TS2345/m,
    `no types were checked: ${stdout}${stderr}`,
  )
  return new Map(stdout.split(/\n(?=\S)/).map((error) => [error.split(':')[0]!, error]))
}

write('package.json', '{ "type": "module" }')
write('programs/canary.ts', "import { Producer } from 'tsq'\nvoid new Producer(null)\n")
write('programs/version.ts', "import { VERSION } from 'tsq'\nvoid (VERSION === 'any other')\n")
symlinkSync(path.resolve(release, 'node_modules'), project.at('node_modules'))
copyDeclarations(release, 'old')
copyDeclarations(root, 'new')
const count = copyPrograms()
for (const entry of ENTRY_POINTS) writeAssignments(entry)

const known = compile('old')
const added = [...compile('new')].filter(([position]) => !known.has(position))
for (const [, error] of added) process.stdout.write(`${error}\n`)
const names = ENTRY_POINTS.flatMap(exportsOf).length
process.stdout.write(`${count} files and ${names} exports: ${added.length} new errors\n`)
process.exitCode = added.length === 0 ? 0 : 1
