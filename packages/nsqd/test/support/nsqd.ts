import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import type { TestContext } from 'node:test'

import { createLogger } from '@tsq/daemon'

import { Nsqd, type NsqdOptions } from '../../src/index.ts'

/** A folder that is removed after the test. */
export async function temporaryFolder(t: Pick<TestContext, 'after'>): Promise<string> {
  const folder = await mkdtemp(path.join(tmpdir(), 'tsq-nsqd-'))
  // Hooks run in the order in which they were added, so an nsqd may still be writing.
  t.after(() => rm(folder, { recursive: true, force: true, maxRetries: 5 }))
  return folder
}

/**
 * Starts an nsqd in this process, on free ports and on a new data path unless one is given. It is closed after the
 * test. It does not sync unless asked to, so that a change is complete by the end of its turn.
 */
export async function runNsqd(
  t: Pick<TestContext, 'after'>,
  options: Partial<NsqdOptions> = {},
  onLog?: (line: string) => void,
): Promise<Nsqd> {
  let nsqd: Nsqd | undefined
  // Registered before the removal of the folder, so that it runs first.
  t.after(() => nsqd?.close())
  nsqd = await Nsqd.start(
    {
      tcpAddress: '127.0.0.1:0',
      httpAddress: '127.0.0.1:0',
      httpsAddress: '127.0.0.1:0',
      broadcastAddress: '127.0.0.1',
      ackAfter: 'write',
      ...options,
      dataPath: options.dataPath ?? (await temporaryFolder(t)),
    },
    onLog === undefined ? undefined : createLogger({ destination: { write: onLog } }),
  )
  return nsqd
}
