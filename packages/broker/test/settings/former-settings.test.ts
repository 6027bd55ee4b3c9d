import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import type { Clock } from '../../src/time/clock.ts'
import { SILENT_LOGGER } from '../../src/base/logger.ts'
import { encodeDeclared } from '../../src/settings/declared.ts'
import { FormerSettings } from '../../src/settings/former-settings.ts'
import { TopicRules } from '../../src/settings/rules.ts'
import { TopicSettings } from '../../src/settings/topic-settings.ts'
import { DAY_MS } from '../../src/settings/values/units.ts'

const RULES = new TopicRules([{ match: '*', retain_for: '1h' }], { maxReqTimeoutMs: undefined })

function topicWith(values: Record<string, unknown>, name = 't') {
  const settings = new TopicSettings(name, RULES, undefined)
  settings.change(values)
  return { name, settings }
}

function stage() {
  const state = {
    content: undefined as Buffer | undefined,
    wallMs: 0,
    isFailing: false,
    isUnreadable: false,
  }
  const warnings: string[] = []
  const context = {
    clock: { wallMs: () => state.wallMs } as Clock,
    logger: { ...SILENT_LOGGER, warn: (text: string) => void warnings.push(text) },
    files: {
      readWhole() {
        if (state.isUnreadable) throw new Error('EIO')
        return state.content
      },
      remove: () => void (state.content = undefined),
      replace(_: string, content: Uint8Array) {
        if (state.isFailing) throw new Error('ENOSPC')
        state.content = Buffer.from(content)
      },
    },
  }
  return { state, warnings, open: () => new FormerSettings('file', context) }
}

test('only what would not return by itself is remembered, also after a restart', () => {
  const { open, state } = stage()
  open().topicDeleted(topicWith({ protected: 'no', retain_for: '1h' }))
  assert.equal(state.content, undefined)
  const declared = encodeDeclared({ max_attempts: 3, ttl: '1m' })
  const topic = topicWith({ order_by: 'key', max_attempts: 3, ttl: '2m', declared })
  topic.settings.change({ order_by: 'off', max_attempts: 3 }, 'c' as ChannelName)
  topic.settings.change({ rate: 1 }, 'c#ephemeral' as ChannelName)
  open().topicDeleted(topic)
  assert.deepEqual(open().of('t')?.settings, ['order_by=key', 'ttl=2m', 'c/order_by=off'])
})

test('a default value is remembered if stating it has another effect', () => {
  const { open } = stage()
  const topic = topicWith({ dedupe_by: 'id', max_attempts: 9 })
  topic.settings.change({ max_reported_attempts: 0 }, 'c' as ChannelName)
  open().topicDeleted(topic)
  const rows = ['dedupe_by=id', 'max_attempts=9', 'c/max_reported_attempts=0']
  assert.deepEqual(open().of('t')?.settings, rows)
})

test('a setting is missing until it has had any value again', () => {
  const { open, state } = stage()
  const former = open()
  former.topicDeleted(topicWith({ order_by: 'key', max_attempts: 3 }))
  former.settingsChanged(topicWith({ max_attempts: 4 }))
  former.topicDeleted(topicWith({}))
  assert.deepEqual(open().of('t')?.settings, ['order_by=key'])
  former.settingsChanged(topicWith({ order_by: 'off' }))
  assert.deepEqual([former.of('t'), state.content], [undefined, undefined])
})

test('the last 200 topics are remembered, for 30 days', () => {
  const { open, state } = stage()
  const former = open()
  for (let i = 0; i <= 200; i++) former.topicDeleted(topicWith({ rate: 1 }, `t${i}`))
  state.wallMs = 30 * DAY_MS - 1
  assert.deepEqual([former.of('t0'), former.of('t1')?.settings], [undefined, ['rate=1']])
  state.wallMs += 1
  assert.equal(former.of('t200'), undefined)
})

test('a file that could not be read is kept, and merged at the next change', () => {
  const { open, state } = stage()
  for (const name of ['kept', 'created']) open().topicDeleted(topicWith({ rate: 1 }, name))
  state.isUnreadable = true
  const former = open()
  former.forget('created')
  former.topicDeleted(topicWith({ rate: 2 }, 'first'))
  state.isUnreadable = false
  former.topicDeleted(topicWith({ rate: 3 }, 'second'))
  assert.deepEqual(
    ['kept', 'created', 'first', 'second'].map((name) => open().of(name)?.settings),
    [['rate=1'], undefined, ['rate=2'], ['rate=3']],
  )
})

test('a damaged file and a failed write are logged, and stop nothing', () => {
  const { open, state, warnings } = stage()
  state.content = Buffer.from('{"version":1,"topics":[7]}')
  state.isFailing = true
  const former = open()
  former.topicDeleted(topicWith({ rate: 1 }))
  assert.deepEqual(former.of('t')?.settings, ['rate=1'])
  assert.match(warnings.join('\n'), /^ignoring .*\ncannot save .* ENOSPC$/)
})
