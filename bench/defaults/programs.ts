// The third-party programs, and the flags that tsq's and NSQ's nsqd share.

import { execFileSync } from 'node:child_process'
import path from 'node:path'

import type { Target, Tools } from './workloads.ts'

export const ROOT = path.resolve(import.meta.dirname, '../../..')
/** Lets NSQ keep the messages of a run in memory. */
export const IN_MEMORY = '--mem-queue-size=10000000'

/** Builds a program as the interop tests do, and returns its path. */
export function built(program: string): string {
  const script = path.join(ROOT, 'interop/dist/build.js')
  return execFileSync(process.execPath, [script, program], { encoding: 'utf8' }).trim()
}

/** @param folder receives the go-nsq client. */
export function buildTools(folder: string): Tools {
  const goClient = path.join(folder, 'go-nsq')
  const cwd = path.join(ROOT, 'bench/client/go-nsq')
  execFileSync('go', ['build', '-o', goClient, '.'], { cwd })
  return { writer: built('bench_writer'), reader: built('bench_reader'), goClient }
}

export function flagsOf({ tcp, http, folder }: Target): string[] {
  return [`--tcp-address=${tcp}`, `--http-address=${http}`, `--data-path=${folder}`]
}
