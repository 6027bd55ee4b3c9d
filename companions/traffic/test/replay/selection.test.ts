import assert from 'node:assert/strict'
import { test } from 'node:test'

import { resolveOptions } from '@tsq/daemon'

import { topicSelector } from '../../src/replay/nsq/selection.ts'
import { replayOptions } from '../../src/replay/options.ts'
import type { PublishOutcome } from '../../src/replay/source/ordered.ts'
import { publish } from './support/recorded.ts'

function chosen(flags: readonly string[], outcome: PublishOutcome): string | undefined {
  const given = resolveOptions(replayOptions, {
    program: 'test',
    argv: flags,
    builtIn: { config: false, version: false },
  })
  assert.equal(given.kind, 'options', JSON.stringify(given))
  return given.kind === 'options' ? topicSelector(given.values)(outcome, 0) : undefined
}

const ANN = publish(1, 0, { body: Buffer.from('{"name":"ann"}') })
const LARGE_ID = publish(1, 0, { body: Buffer.from('{"id":9007199254740993}') })
const REFUSED = { ...ANN, code: 'E_BAD_MESSAGE' }
const UNSEEN = { ...ANN, code: undefined }

const CASES: readonly (readonly [
  flag: string,
  outcome: PublishOutcome,
  topic: string | undefined,
])[] = [
  ['--filter=body.json.name == "ann" && bytes < 20', ANN, 'orders'],
  ['--filter=body.json.name == "bob"', ANN, undefined],
  ['--filter=nsqd == "b:4150" && client ~ "^a"', ANN, 'orders'],
  ['--filter=body.json.id == 9007199254740993 && body.json.id > 1', LARGE_ID, 'orders'],
  ['--filter=body.json.id == "9007199254740993"', LARGE_ID, 'orders'],
  ['--filter=body.json.id == 9007199254740992', LARGE_ID, undefined],
  ['--include=ok', ANN, 'orders'],
  ['--include=ok', UNSEEN, undefined],
  ['--speed=1', UNSEEN, 'orders'],
  ['--speed=1', REFUSED, undefined],
  ['--include=refused', REFUSED, 'orders'],
  ['--map-re=s/^(.*)$/replay_$1/', ANN, 'replay_orders'],
  ['--map-re=s,clicks,none,', ANN, 'orders'],
  ['--map=orders=copies', ANN, 'copies'],
  ['--topics=ord', ANN, undefined],
  ['--exclude=ord.*', ANN, undefined],
]
for (const [flag, outcome, topic] of CASES) {
  test(`${flag}: answered ${outcome.code ?? 'unseen'}, to ${topic ?? 'no topic'}`, () => {
    assert.equal(chosen([flag], outcome), topic)
  })
}

test('--map takes precedence over --map-re', () => {
  const flags = ['--map=orders=copies', '--map-re=s/orders/others/', '--map=*=all']
  assert.equal(chosen(flags, ANN), 'copies')
  assert.equal(chosen(flags.slice(1), ANN), 'others')
})
