// A fixture is one archive of the data that a release stored. Each folder at its top is a part.

import assert from 'node:assert/strict'
import { lstatSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { decodeArchive, encodeArchive, type Files } from './tar.ts'

export const FIXTURES = path.resolve(import.meta.dirname, '../../../compatibility/fixtures')
const SUFFIX = '.tar.gz'
/** The releases that are named after their commits, oldest first. They precede all others. */
const UNNUMBERED = ['314bde86', '9684ef57', '5452364f']

export class Fixture {
  readonly name: string
  readonly files: Files

  constructor(archive: string) {
    this.name = path.basename(archive, SUFFIX)
    this.files = decodeArchive(readFileSync(archive))
  }

  get parts(): string[] {
    return [...new Set(Array.from(this.files.keys(), (file) => file.split('/')[0]!))]
  }

  /** Writes the files of one part into a folder. It overwrites nothing. */
  unpack(part: string, folder: string): void {
    assert.ok(this.parts.includes(part), `the fixture ${this.name} has no part ${part}`)
    for (const [file, content] of this.files) {
      if (!file.startsWith(`${part}/`)) continue
      const target = path.join(folder, file.slice(part.length))
      mkdirSync(path.dirname(target), { recursive: true })
      writeFileSync(target, content, { flag: 'wx' })
    }
  }
}

export function archiveOf(name: string): string {
  return path.join(FIXTURES, name + SUFFIX)
}

/** All fixtures, oldest first. */
export function readFixtures(): Fixture[] {
  const numbered = readdirSync(FIXTURES)
    .filter((file) => file.endsWith(SUFFIX))
    .map((file) => path.basename(file, SUFFIX))
    .filter((name) => !UNNUMBERED.includes(name))
    .toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true }))
  return [...UNNUMBERED, ...numbered].map((name) => new Fixture(archiveOf(name)))
}

/** The fixtures that have a part, oldest first. @throws if none has it. */
export function fixturesWith(part: string): Fixture[] {
  const fixtures = readFixtures().filter(({ parts }) => parts.includes(part))
  assert.ok(fixtures.length > 0, `no fixture has the part ${part}`)
  return fixtures
}

/** Writes a folder's files to a new archive, without sockets and LevelDB's diagnostic log. */
export function packFixture(folder: string, archive: string): void {
  const files = new Map<string, Buffer>()
  for (const file of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
    const source = path.join(folder, file)
    const stats = lstatSync(source)
    if (stats.isDirectory() || stats.isSocket() || path.basename(file) === 'LOG') continue
    assert.ok(stats.isFile(), `${source} is not a regular file`)
    files.set(file.replaceAll(path.sep, '/'), readFileSync(source))
  }
  writeFileSync(archive, encodeArchive(files), { flag: 'wx' })
}
