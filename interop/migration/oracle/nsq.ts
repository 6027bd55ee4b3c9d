import { NsqdProcess } from '@tsq/testing'

import { buildReference } from '../../build.ts'

/** Starts nsqd 1.3.0 on a data path that outlives it. */
export async function startNsq(dataPath: string, flags: readonly string[]): Promise<NsqdProcess> {
  const command = [await buildReference('nsqd')]
  return NsqdProcess.start({ command, dataPath, flags, isNsq: true, killsOnDispose: true })
}
