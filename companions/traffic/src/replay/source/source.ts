// The publishes in recordings, captures or live traffic.

import { Input } from '../../capture/input.ts'
import type { LiveValues } from '../../pipeline/options.ts'
import type { RecordingHeader } from '../../record/format/format.ts'
import { isRecording, readRecording } from '../../record/format/read-recording.ts'
import type { Recorded } from '../../record/format/recorded.ts'
import { isGor } from '../../record/http/gor.ts'
import { isHar } from '../../record/http/read-har.ts'
import { whyNoPublishes } from '../../record/no-publishes.ts'
import { NEEDS_HTTP, readLines } from '../../record/read-lines.ts'
import { externalAddresses } from '../../record/this-machine.ts'
import { CaptureRecording } from './capture-recording.ts'
import {
  InputSource,
  isStored,
  LIVE_AHEAD_BYTES,
  QUIET_MS,
  START_BYTES,
  type StoredFile,
} from './input-source.ts'
import { inOrder, type Publishes, mergeByTime } from './ordered.ts'

export class Source extends InputSource<CaptureRecording> {
  /** Decodes each capture by itself and keeps NAT copies, which is how an old `--state` file numbers publishes. */
  usesOldNumbering = false

  /** Reads files from their start, merged by time. All captures among them are decoded together. */
  async *read(paths: readonly string[]): Publishes {
    const { files, captures } = await this.open(paths)
    const sources = files.map((file) => this.#publishesIn(file))
    if (this.usesOldNumbering) sources.push(...captures.map((input) => this.#decode([input])))
    else if (captures.length > 0) sources.push(this.#decode(captures))
    yield* mergeByTime(sources)
  }

  /** Whether any of the regular files is a capture. */
  static async hasCapture(paths: readonly string[]): Promise<boolean> {
    for (const input of await Input.openAll(paths)) {
      if (!input.canReopen) continue
      const start = await input.start(START_BYTES).catch(() => Buffer.alloc(0))
      if (start.length > 0 && !isStored(start)) return true
    }
    return false
  }

  /** Captures publishes until `stop`, except this program's own. */
  async *capture(request: LiveValues): Publishes {
    const captured = this.#capture(externalAddresses(), LIVE_AHEAD_BYTES)
    const records = captured.records((pipeline) => pipeline.readLive(request))
    const { ownClientId } = this.options
    for await (const run of inOrder(records, { ahead: 0 })) {
      yield run.filter(({ publish }) => publish.connection.clientId !== ownClientId)
    }
  }

  /** Why it has no publishes. */
  whyEmpty(): string {
    const [captured] = this.captures
    if (captured !== undefined) return whyNoPublishes(captured.recorder, captured.pipeline)
    return 'the recording is empty; check the --port and filter that tsq record was given'
  }

  #publishesIn({ input, start, index }: StoredFile): Publishes {
    const records = this.readFile(input, (pieces, warn) => {
      if (isGor(start) || isHar(start)) throw new Error(NEEDS_HTTP)
      return isRecording(start) ? readRecording(pieces, refuseHttp) : readLines(pieces, warn)
    })
    const onOther = (record: Recorded): void => this.note(input, record)
    const quietMs = input.isStream ? QUIET_MS : undefined
    return inOrder(records, { source: index, quietMs, onOther })
  }

  #decode(inputs: readonly Input[]): Publishes {
    const records = this.#capture().records((pipeline) => pipeline.readFiles(inputs))
    const quietMs = inputs.some(({ isStream }) => isStream) ? QUIET_MS : undefined
    return inOrder(records, { source: this.inputs.indexOf(inputs[0]!), quietMs })
  }

  #capture(hosts?: readonly string[], aheadBytes?: number): CaptureRecording {
    const options = { ...this.options, keepsNatCopies: this.usesOldNumbering }
    return this.addCapture(new CaptureRecording(options, hosts, aheadBytes))
  }
}

function refuseHttp({ protocol }: RecordingHeader): void {
  if (protocol === 'http') throw new Error(NEEDS_HTTP)
}
