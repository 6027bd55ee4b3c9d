// Performs one operation on a cluster that has some states, and compares the results with the table.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { type Cell, cellOf } from './cells.ts'
import { NatsWorld } from './nats-world.ts'
import { type Operation, type OperationName, OPERATIONS } from './operations.ts'
import { PlainWorld } from './plain-world.ts'
import { prepare, type State, type StateName, STATES } from './states.ts'
import type { Mode, Output, World } from './world.ts'

export const STATE_NAMES = Object.keys(STATES) as StateName[]
export const OPERATION_NAMES = Object.keys(OPERATIONS) as OperationName[]

export function testMatrix(mode: Mode, operations = OPERATION_NAMES, names = STATE_NAMES): void {
  for (const operation of operations) {
    const waiting = names.filter((state) => cellOf(mode, operation, state).kind === 'waits')
    const groups = [
      names.filter((state) => !waiting.includes(state)),
      ...waiting.map((state) => [state]),
    ]
    for (const group of groups.filter(({ length }) => length > 0)) {
      const subject = group.length === 1 ? group[0] : `${group.length} states`
      void test(`${mode}: ${operation}, with ${subject}`, (t) => play(t, mode, operation, group))
    }
  }
}

async function play(
  t: TestContext,
  mode: Mode,
  name: OperationName,
  names: readonly StateName[],
): Promise<void> {
  const world: World =
    mode === 'without NATS' ? await PlainWorld.start(t) : await NatsWorld.start(t, mode)
  const operation: Operation = OPERATIONS[name]
  const states: State[] = names.map((one) => STATES[one])
  for (const state of states) {
    await prepare(world, state)
    if (state.command !== undefined && !operation.isFirstDown)
      await world.must(lineOf(state.command, state))
  }
  await world.settle()

  const { first } = world
  if (operation.isFirstDown) await world.stop(first)
  const outputs: Output[] = []
  for (const state of states) {
    const command = (operation.isFirstDown && state.command) || operation.command
    outputs.push(
      command === undefined
        ? (outputs[0] ?? (await operation.perform!(world)))
        : await world.run(lineOf(command, state)),
    )
  }
  if (operation.isFirstDown) await world.restart(first)
  await world.settle()

  const cells = names.map((one) => cellOf(mode, name, one))
  if (operation.drains) {
    const isWaiting = cells[0]!.kind === 'waits'
    assert.equal(first.isRunning, isWaiting, 'whether the drain waits')
    // A node that leaves empty need not be forgotten, but scripts that do so must still succeed.
    if (!isWaiting && mode === 'without NATS' && name === '`POST /drain`')
      await world.must(`forget ${first.address}`)
  }
  const problems: string[] = []
  // These bring the first node back, so they come last.
  const order = [...cells.keys()].toSorted(
    (a, b) => Number(cells[a]!.kind === 'stays') - Number(cells[b]!.kind === 'stays'),
  )
  for (const i of order) {
    await check(world, states[i]!, cells[i]!, outputs[i]!).catch(({ message }: Error) => {
      problems.push(
        `${names[i]} should be "${cells[i]!.kind}": ${message}\n  output: ${outputs[i]!.text}`,
      )
    })
  }
  assert.ok(problems.length === 0, problems.join('\n'))
}

async function check(
  world: World,
  state: State,
  cell: Cell,
  { code, text }: Output,
): Promise<void> {
  const expect = async (wanted: string): Promise<void> => {
    const found = await state.probe(world, state.topic)
    assert.ok(found === wanted, `found ${found}, not ${wanted}`)
  }
  // Creating and configuring only warn of a node that is down.
  const isIncomplete = cell.kind === 'repeat' && state.command!.includes(' pause ')
  assert.ok(code === (cell.kind === 'refused' || isIncomplete ? 1 : 0), `exit code ${code}`)
  if ('output' in cell) {
    const wanted = new RegExp(lineOf(cell.output.source, state), cell.output.flags)
    assert.ok(wanted.test(text), `the output lacks ${wanted}`)
  }
  if (cell.kind === 'stays' || cell.kind === 'repeat') {
    assert.ok(text.includes(`not reached: ${world.first.address}`), 'the output lacks the node')
    if (!world.first.isRunning) await world.restart(world.first)
  }
  if (cell.kind === 'repeat') {
    await expect('some')
    assert.doesNotMatch(await world.must(lineOf(state.command!, state)), /not reached/)
  }
  await expect(cell.kind === 'discarded' || cell.kind === 'left' ? 'none' : 'all')
}

function lineOf(template: string, { topic }: State): string {
  return template.replace('%', topic)
}
