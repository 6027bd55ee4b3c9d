// Runs a program of "Go, Python, Java and other languages" as printed, but on ephemeral ports.

import assert from 'node:assert/strict'
import { exec } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { DaemonProcess, TempFolder, until } from '@tsq/testing'

import type * as Markdown from '../../scripts/manual/markdown.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

export const { codeBlocks } = (await import(
  join(repositoryFolder, 'scripts/dist/manual/markdown.js')
)) as typeof Markdown

const PAGE = 'docs/guides/build/other-languages.md'
/** Three minutes' worth, if each FIN waited in nsq-j's buffer. */
const KEYED = Array.from({ length: 100 }, (_, id) => JSON.stringify({ customer: 'a', id }))

/** @param prepare returns the command that runs the file. */
export function testGuideConsumer(
  language: string,
  name: string,
  prepare: (file: string) => Promise<readonly string[]>,
): void {
  test(`the guide's ${language} consumer finishes an order, and then a key's in order`, async (t) => {
    using folder = new TempFolder('guide')
    await using nsqd = await startNsqd({ binary: 'ours' })
    const file = folder.at(name)
    writeFileSync(file, codeBlocks(PAGE, language)[0]!.replace(/127\.0\.0\.1:\d+/, nsqd.tcpAddress))
    const command = await prepareOrSkip(t, () => prepare(file))
    if (command === undefined) return
    const shell = async (block: number, flags = ''): Promise<string> => {
      const line = codeBlocks(PAGE, 'sh')[block]!.trim()
      const path = `${join(repositoryFolder, 'node_modules', '.bin')}:${process.env['PATH']}`
      const { stdout, stderr } = await promisify(exec)(
        `${line.replace(/127\.0\.0\.1:\d+/, nsqd.httpAddress)} ${flags}`,
        { env: { ...process.env, PATH: path } },
      )
      return stdout + stderr
    }
    await shell(0)
    assert.doesNotMatch(await shell(1, `--nsqd-http-address=${nsqd.httpAddress}`), /warn/i)

    // DaemonProcess reads only standard error.
    await using consumer = new DaemonProcess(['sh', '-c', 'exec "$@" >&2', 'sh', ...command], [])
    const billed = (): string[] => consumer.output.match(/(?<=^billed ).*$/gm) ?? []
    const finishes = async (count: number): Promise<void> => {
      const isDone = async (): Promise<boolean> => {
        assert.ok(consumer.isRunning, consumer.output)
        const stats = await fetch(`http://${nsqd.httpAddress}/stats?format=json`)
        return (await stats.text()).includes(`"finish_count":${count},`) && billed().length >= count
      }
      await until(`${count} are finished`, isDone, { timeoutMs: 60_000, everyMs: 50 })
    }
    await finishes(1)
    const url = `http://${nsqd.httpAddress}/topic/settings?topic=orders`
    assert.ok((await fetch(url, { method: 'PUT', body: '{"order_by":"json:/customer"}' })).ok)
    await nsqd.postOk('/mpub?topic=orders', KEYED.join('\n'))
    await finishes(1 + KEYED.length)
    assert.deepEqual(billed(), ['{"id": 17}', ...KEYED])
  })
}
