// What each operation does to each state. docs/reference/state.md shows the same table.

import type { OperationName } from './operations.ts'
import type { StateName } from './states.ts'
import type { Mode } from './world.ts'

/**
 * - `kept`: the state is still there, on every node that needs it.
 * - `waits`: it is kept, and the node keeps running until it is delivered.
 * - `refused`: the command fails with the reason, and the state is kept.
 * - `discarded`: it is gone, and the output names it.
 * - `left`: only the node's data path has it, and the output says so.
 * - `stays`: the output names the node, which has the state again when it returns.
 * - `repeat`: the output names the node that it has missed, and a repetition repairs that.
 */
export type Cell =
  | { readonly kind: 'kept' | 'waits' | 'stays' | 'repeat' }
  | { readonly kind: 'kept' | 'refused' | 'discarded' | 'left'; readonly output: RegExp }

type Column = Readonly<Record<StateName, Cell>>

const kept: Cell = { kind: 'kept' }
const waits: Cell = { kind: 'waits' }
const stays: Cell = { kind: 'stays' }
const repeat: Cell = { kind: 'repeat' }
const discarded = (output: RegExp): Cell => ({ kind: 'discarded', output })
const left = (output: RegExp): Cell => ({ kind: 'left', output })
const also = (what: string): Cell => discarded(new RegExp(`^also discarded: .*${what}`, 'm'))
const counted = discarded(/, 1 message discarded/)
const skipped = discarded(/1 unread skipped/)
/** A job with one child is two messages. */
const WITH_CHILD = new Map([
  [counted, discarded(/, 2 messages discarded/)],
  [skipped, discarded(/2 unread skipped/)],
])

/** The type makes a new state a compile error here, until it has its place in a group. */
function column(cells: {
  inChannel: Cell
  inTopic: Cell
  dead: Cell
  records: Cell
  history: Cell
  ids: Cell
  schedules: Cell
  ofQueue: Cell
  shared: Cell
}): Column {
  return {
    'waiting messages': cells.inChannel,
    'deferred messages': cells.inChannel,
    'jobs with children': WITH_CHILD.get(cells.inChannel) ?? cells.inChannel,
    'running messages': cells.inChannel,
    'messages in a paused topic': cells.inTopic,
    'dead letters': cells.dead,
    records: cells.records,
    history: cells.history,
    ids: cells.ids,
    schedules: cells.schedules,
    "a queue's schedules": cells.ofQueue,
    'topic settings': cells.shared,
    'channel settings': cells.shared,
    channels: cells.shared,
    'topic pauses': cells.shared,
    'channel pauses': cells.shared,
  }
}

function every(cell: Cell): Parameters<typeof column>[0] {
  return {
    inChannel: cell,
    inTopic: cell,
    dead: cell,
    records: cell,
    history: cell,
    ids: cell,
    schedules: cell,
    ofQueue: cell,
    shared: cell,
  }
}

const KEPT = every(kept)
const deadKept: Cell = { kind: 'kept', output: /1 dead letter of failed.c is kept/ }
const recordsKept: Cell = { kind: 'kept', output: /messages of recorded.c are kept/ }
const recordsLeft = left(/left behind.*finished records/)
const DRAINED = {
  ...every(waits),
  records: kept,
  history: left(/left behind.*history/),
  ids: left(/left behind.*ids for dedup/),
  schedules: kept,
  ofQueue: kept,
  shared: kept,
}
const AWAY = { ...every(stays), shared: kept }

const REPLICATED: Record<OperationName, Column> = {
  '`tsq drain`': column(KEPT),
  '`POST /drain`': column(KEPT),
  'remove a node': column(KEPT),
  'lose a node': column(KEPT),
  'delete the topic': {
    ...column({
      ...every(counted),
      dead: deadKept,
      records: recordsKept,
      history: also('history'),
      ids: also('ids for dedup'),
      schedules: { kind: 'kept', output: /schedule nightly is kept/ },
      ofQueue: also("the queue's schedules"),
    }),
    'topic settings': also('max_depth'),
    'channel settings': also('c/max_attempts'),
    channels: also(String.raw`channels \(c\)`),
    'topic pauses': also(String.raw`pauses \(the topic\)`),
    'channel pauses': also(String.raw`pauses \(c\)`),
  },
  'delete the channel': {
    ...column({
      ...KEPT,
      inChannel: counted,
      dead: deadKept,
      records: recordsKept,
    }),
    'channel settings': also('c/max_attempts'),
    channels: discarded(/: deleted/),
    'channel pauses': also(String.raw`pauses \(c\)`),
  },
  'empty the topic': column({ ...KEPT, inTopic: counted }),
  'empty the channel': column({ ...KEPT, inChannel: counted }),
  'seek to the end': column({ ...KEPT, inChannel: skipped }),
  partition: column(KEPT),
  resize: column(KEPT),
  'back up and restore': column(KEPT),
  'change while a node is down': column(KEPT),
  'add a node': column(KEPT),
}

const needsNats = column(every({ kind: 'refused', output: /requires nsqd with --replicate-to/ }))
const PLAIN: Record<OperationName, Column> = {
  ...REPLICATED,
  '`tsq drain`': column({ ...DRAINED, records: recordsLeft }),
  '`POST /drain`': column({
    ...DRAINED,
    records: recordsLeft,
    schedules: left(/left behind schedule nightly/),
    ofQueue: left(/left behind the schedules of topic recurring/),
  }),
  'remove a node': column(AWAY),
  'lose a node': column(AWAY),
  partition: needsNats,
  resize: needsNats,
  'change while a node is down': { ...column({ ...KEPT, shared: repeat }), channels: kept },
}

export function cellOf(mode: Mode, operation: OperationName, state: StateName): Cell {
  return (mode === 'without NATS' ? PLAIN : REPLICATED)[operation][state]
}
