// Lists and unpacks the data that the releases stored.

import { existsSync } from 'node:fs'
import path from 'node:path'

import { type Fixture, readFixtures } from './fixture.ts'

const USAGE = `Usage: npm run fixtures -- <command>

  list                           the fixtures and their parts
  list <fixture>                 the files of a fixture, with their sizes in bytes
  unpack <fixture> <new folder>  write those files into a folder`

function fail(text: string): never {
  console.error(text)
  process.exit(2)
}

function fixtureNamed(wanted: string): Fixture {
  const fixtures = readFixtures()
  const names = fixtures.map(({ name }) => name)
  return (
    fixtures[names.indexOf(wanted)] ??
    fail(`unknown fixture "${wanted}"; choose one of ${names.join(', ')}`)
  )
}

function unpack(fixture: Fixture, folder: string): void {
  if (existsSync(folder)) fail(`${folder} already exists`)
  for (const part of fixture.parts) fixture.unpack(part, path.join(folder, part))
  console.log(`unpacked ${fixture.files.size} files into ${folder}`)
}

const [command, ...args] = process.argv.slice(2)
if (command === 'list' && args.length === 0) {
  for (const { name, parts } of readFixtures()) console.log(`${name}: ${parts.join(' ')}`)
} else if (command === 'list' && args.length === 1) {
  for (const [file, { length }] of fixtureNamed(args[0]!).files) console.log(`${length}\t${file}`)
} else if (command === 'unpack' && args.length === 2) {
  // npm runs scripts at the top of the repository. INIT_CWD is where the user typed the command.
  unpack(fixtureNamed(args[0]!), path.resolve(process.env['INIT_CWD'] ?? '', args[1]!))
} else if (command === '--help') {
  console.log(USAGE)
} else {
  fail(USAGE)
}
