// The literal JSON that releases store and exchange. A change to one of these texts breaks upgrades.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { crc32c } from '@node-rs/crc32'

import {
  BACKLOG_REPORT,
  PREPARE,
  REFUSALS,
  SYNC_REQUEST,
  TAKE,
  TARGET,
} from '../../src/partitions/peers/messages.ts'
import { STATUS } from '../../src/partitions/peers/status.ts'
import * as json from '../../src/json-codec.ts'
import { encodeOwnerRecord, decodeOwnerRecord } from '../../src/replication/record/owner-record.ts'
import {
  decodeStateFile,
  encodeStateFile,
  purgeRangeLine,
  topicLine,
} from '../../src/replication/stream/state-format.ts'

const NODE = '"key":"fe31","nodeId":1,"node":"a:4150","tcp":"a:4150","http":"a:4151","version":"1"'
const STATUS_FIELDS =
  '"id":"9f","address":"a:4151","upMs":1.5,"intervalMs":1000,"catalog":4,"isAvailable":true,"isMoving":false,"shards":[{"shard":2,"term":3,"isServing":true}]'

/** Each with its oldest form first. */
const MESSAGES: readonly (readonly [json.Codec<unknown>, ...string[]])[] = [
  [SYNC_REQUEST, '{"topic":"t","version":17}'],
  [PREPARE, '{"key":"k","end":9,"neededBytes":0}'],
  [TAKE, '{"key":"k","last":8,"term":2}'],
  [
    TARGET,
    '{"topic":"t","generation":17}',
    '{"topic":"t","generation":17,"channel":"c","extraDelayMs":5}',
  ],
  [REFUSALS, '[{"reason":"full","isFull":true}]'],
  [STATUS, `{${STATUS_FIELDS},"startedAt":5,"wallMs":6,"features":["resize","future"]}`],
  [
    BACKLOG_REPORT,
    '{"node":"9f","backlogs":[{"topic":"t","shard":2,"depth":0,"channels":[["c",7]]}]}',
  ],
]

const STATE_FILES = [
  [
    '{"version":1,"home":"1_abc","key":"fe31","record":13,"hasAll":true}',
    '{"epoch":1,"end":6,"state":{"record":6,"bytes":247},"channels":[["c",{"record":7,"bytes":78}]]}',
    '{"last":13,"bytes":24,"messages":[]}',
  ],
  [
    '{"version":1,"home":"1_abc","key":"fe31","patterns":"*","term":2,"record":13,"last":15,"hasAll":false,"owner":{"record":1,"bytes":160}}',
    '{"epoch":1,"name":"t","isCovered":true,"end":6,"state":{"record":6,"bytes":247},"settings":{"record":5,"bytes":109},"channels":[["c",{"record":7,"bytes":78,"channelEpoch":9}]]}',
    '{"last":12,"bytes":1951,"messages":[[1,[{"from":1,"to":6,"bytes":29.3}]]]}',
  ],
]

function withCrc(lines: readonly string[]): Buffer {
  const text = `${lines.join('\n')}\n`
  return Buffer.from(`${text}${crc32c(text)}\n`)
}

test('messages between nodes round-trip byte for byte', () => {
  for (const [codec, ...texts] of MESSAGES) {
    for (const text of texts) assert.equal(json.stringify(codec, json.parse(codec, text)), text)
  }
})

test('a message may have unknown fields, but no missing or mistyped ones', () => {
  const take = { key: 'k', last: 8, term: 2 }
  assert.deepEqual(json.parse(TAKE, '{"term":2,"future":1,"last":8,"key":"k"}'), take)
  for (const text of ['null', '[]', '{"key":"k","last":8}', '{"key":"k","last":"8","term":2}']) {
    assert.throws(() => json.parse(TAKE, text), TypeError, text)
  }
})

test('owner records round-trip byte for byte', () => {
  for (const text of [
    `{${NODE},"format":2,"epochs":{"1":1024},"settled":[]}`,
    `{${NODE},"process":"7c","catalog":0,"format":2,"epochs":{"1":1024},"settled":["2_b"],"adoptedUpTo":{"2_b":9},"reselectedAt":{"2_b":4},"from":"b:4151","waitMs":9007199254740991,"isRetired":true}`,
  ]) {
    assert.equal(String(encodeOwnerRecord(decodeOwnerRecord(Buffer.from(text))!)), text)
  }
})

test('an owner record needs only its format and epochs', () => {
  const newer = decodeOwnerRecord(Buffer.from('{"format":3,"epochs":{},"node":{"tcp":"a"}}'))
  assert.deepEqual([newer?.format, newer?.settled], [3, []])
  for (const text of ['', 'null', '{"format":2}', '{"format":"2","epochs":{}}']) {
    assert.equal(decodeOwnerRecord(Buffer.from(text)), undefined, text)
  }
})

test('the decoder of .home fills in the last record and the coverage of a file that lacks them', () => {
  const { head, lines } = decodeStateFile(withCrc(STATE_FILES[0]!))!
  assert.deepEqual([head.streamName, head.record, head.last], ['1_abc', 13, 13])
  assert.deepEqual(lines, [
    {
      epoch: 1,
      end: 6,
      state: { record: 6, bytes: 247 },
      channels: [['c', { record: 7, bytes: 78 }]],
      isCovered: true,
    },
    { last: 13, bytes: 24, messages: [] },
  ])
})

test('.home round-trips byte for byte', () => {
  for (const content of STATE_FILES.slice(1).map(withCrc)) {
    const { head, lines } = decodeStateFile(content)!
    assert.deepEqual([head.streamName, head.record], ['1_abc', 13])
    const encoded = lines.map((line) => ('epoch' in line ? topicLine(line) : purgeRangeLine(line)))
    assert.equal(String(encodeStateFile(head, encoded)), String(content))
  }
})

test('.home is rejected with another version or a mistyped field, despite a valid checksum', () => {
  const head = STATE_FILES[0]![0]!
  for (const line of [head.replace('"version":1', '"version":2'), head.replace('13', '"13"')]) {
    assert.equal(decodeStateFile(withCrc([line])), undefined, line)
  }
})
