// result-types.txt lists the alternatives of every result in the latest release. A further one breaks an exhaustive
// `switch`, and a missing one a comparison. TSQ_UPDATE_SURFACE=1 records it anew.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { THIS_CHECKOUT } from './scenario.ts'

const SNAPSHOT = path.join(THIS_CHECKOUT, 'e2e/compatibility/result-types.txt')
const ENTRY_POINTS = ['index', 'nsqjs', 'memberlist']

function listResults(files: readonly string[]): string {
  const program = path.join(THIS_CHECKOUT, 'scripts/api-reference/dist/result-types.js')
  return execFileSync(process.execPath, [program, ...files], { encoding: 'utf8' })
}

function byPlace(list: string): Map<string, string> {
  return new Map([...list.matchAll(/^(.+?): (.*)$/gm)].map(([, place, type]) => [place!, type!]))
}

function changes(released: string, current: string): string[] {
  const now = byPlace(current)
  return [...byPlace(released)]
    .filter(([place, type]) => now.get(place) !== type)
    .map(([place, type]) => `${place} was ${type}, and is ${now.get(place) ?? 'gone'}`)
}

test('every result has the alternatives that it had in the latest release', () => {
  const current = listResults(
    ENTRY_POINTS.map((name) => path.join(THIS_CHECKOUT, `dist/tsq/dist/src/${name}.d.ts`)),
  )
  if (process.env['TSQ_UPDATE_SURFACE'] === '1') writeFileSync(SNAPSHOT, current)
  assert.deepEqual(changes(readFileSync(SNAPSHOT, 'utf8'), current), [])
})

const library = (state: string, optIn = ''): string => `
  import { EventEmitter } from 'node:events'
  type State = ${state}
  export declare class Queue<Data> extends EventEmitter<{ ended: [State] }> {
    constructor(options: { state: State; onEnd(state: State): void })
    list(state: State): Promise<{ data: Data; state: State }[]>
    work(handler: (job: { state: State }) => State): void
    ${optIn}
    cancel(): 'a'
  }`

test('a grown union is found wherever a program receives it, unless the program opts in', () => {
  using folder = new TempFolder('result-types')
  writeFileSync(folder.at('old.d.ts'), library("'a'"))
  writeFileSync(
    folder.at('new.d.ts'),
    library("'a' | 'b'", 'cancel(options: { all: true }): State'),
  )
  const both = listResults([folder.at('old.d.ts'), folder.at('new.d.ts')])
  const of = (name: string): string =>
    both.match(new RegExp(`(?<=^${name}\\.).*`, 'gm'))!.join('\n')
  assert.deepEqual(
    changes(of('old'), of('new')).map((text) => text.split(' ')[0]),
    [
      'Queue.new().list()<0><0>.state',
      'Queue.new().work(0)(0).state',
      'Queue.new()<0>.ended<0>',
      'Queue.new(0).onEnd(0)',
    ],
  )
})
