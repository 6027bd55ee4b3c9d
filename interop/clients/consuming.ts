// Programs on third-party clients that consume a topic from every discovered nsqd, until they are killed.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'
import { buildPython, buildReference, installNsqjs } from '../build.ts'
import { interopFolder } from '../folders.ts'

export type Programs = Readonly<Record<string, readonly string[]>>

/** The programs by client name, which is also their channel. They poll for nodes every second. */
export async function consumingPrograms(): Promise<Programs> {
  await installNsqjs()
  // nsq_tail is made with go-nsq.
  const tail = [await buildReference('nsq_tail'), '--consumer-opt=lookupd_poll_interval,1s']
  return {
    'go-nsq': [...tail, '--consumer-opt=max_in_flight,200'],
    pynsq: [await buildPython(), join(interopFolder, 'python', 'consume.py')],
    nsqjs: [process.execPath, join(interopFolder, 'nsqjs', 'consume.js')],
  }
}

/**
 * Starts a consumer. Returns the bodies that it has printed so far.
 *
 * @param lookupd `host:port` that it polls for nodes
 */
export function consume(
  t: TestContext,
  [program = '', ...args]: readonly string[],
  { topic, channel, lookupd }: { topic: string; channel: string; lookupd: string },
): ReadonlySet<string> {
  const flags = [`--lookupd-http-address=${lookupd}`, `--topic=${topic}`, `--channel=${channel}`]
  const child = spawn(program, [...args, ...flags], { stdio: ['ignore', 'pipe', 'ignore'] })
  t.after(() => child.kill('SIGKILL'))
  const received = new Set<string>()
  createInterface({ input: child.stdout }).on('line', (line) => received.add(line))
  return received
}
