// The publishes that a replay sends.

import type { RecordedConnection } from '../../record/format/recorded.ts'
import { publishLine } from '../../record/publish-line.ts'
import { readLines } from '../../record/read-lines.ts'
import { whole } from '../../show/units.ts'
import { ReplayInput, sourceOptionsOf, type Words } from '../input.ts'
import type { LineFormat } from '../middleware.ts'
import type { ReplayValues } from '../options.ts'
import { WOULD_FAIL } from '../report.ts'
import { KeySampler } from '../sampling.ts'
import { inOrder, type PublishOutcome, type Publishes } from '../source/ordered.ts'
import { Source } from '../source/source.ts'
import type { Guard } from '../target/guard.ts'
import { OWN_CLIENT_ID } from '../target/lane.ts'

/** The flags that can leave out every publish, by option. */
const SELECTING = {
  topics: '--topics',
  excluded: '--exclude',
  filter: '--filter',
  skipMs: '--skip',
  lengthMs: '--for',
  sampleKey: '--sample-key',
  transform: '--transform',
  state: '--state',
} as const

export const PUBLISH_LINES: LineFormat<PublishOutcome> = {
  write: publishLine,
  read: (pieces, warn) => inOrder(readLines(pieces, warn), { ahead: 0 }),
}

export class PublishInput extends ReplayInput<PublishOutcome, Source> {
  readonly sampler: KeySampler | undefined
  protected readonly words: Words = {
    item: 'publish',
    items: 'publishes',
    sent: 'messages',
    guarded: 'publishes skipped because they went to a target',
    allGuarded: 'all publishes went to a target',
  }
  readonly #guard: Guard | undefined
  #isRefused = false

  constructor(
    values: ReplayValues,
    files: readonly string[],
    guard: Guard | undefined,
    warn: (text: string) => void,
  ) {
    const { isLive, sample, sampleKey } = values
    const ownClientId = isLive ? OWN_CLIENT_ID : undefined
    super(
      values,
      files,
      warn,
      new Source({ ...sourceOptionsOf(values, warn), ownClientId }),
      PUBLISH_LINES,
    )
    this.#guard = guard
    if (sampleKey !== '') this.sampler = new KeySampler(sampleKey, sample)
  }

  /** See {@link Source.usesOldNumbering}. Call it before `open`. */
  useOldNumbering(): void {
    this.source.usesOldNumbering = true
    this.warn(
      '--state numbers the publishes of each capture by itself; if a connection began before the capture, a few of its publishes may be repeated',
    )
  }

  openBeforeMiddleware(): Publishes {
    const { values, source } = this
    const all = values.isLive ? source.capture(values) : source.read(this.files)
    return this.#guard === undefined ? all : this.#check(all, this.#guard)
  }

  protected override notes(): string[] {
    const { withoutKey = 0 } = this.sampler ?? {}
    return withoutKey > 0 ? [`messages without the --sample-key: ${whole(withoutKey)}`] : []
  }

  protected whyAllLeftOut(): string {
    const { values } = this
    const flags = Object.entries(SELECTING)
      .filter(([name]) => Boolean(values[name as keyof typeof SELECTING]))
      .map(([, flag]) => flag)
    const sampled = values.sample < 1 ? ['--sample'] : []
    const mapped = values.targets.some((target) => target.includes('=')) ? ['--to'] : []
    return `every publish was left out; check ${[...flags, ...sampled, ...mapped, '--include'].join(', ')}`
  }

  async *#check(publishes: Publishes, guard: Guard): Publishes {
    const sources = new WeakMap<RecordedConnection, string | undefined>()
    const isAllowed = ({ publish }: PublishOutcome): boolean =>
      sources.get(publish.connection) === undefined
    for await (const run of publishes) {
      let last: RecordedConnection | undefined
      let source: string | undefined
      for (const {
        publish: { connection },
      } of run) {
        if (connection === last) continue
        last = connection
        if (!sources.has(connection)) sources.set(connection, await guard.sourceOf(connection))
        source ??= sources.get(connection)
      }
      if (source === undefined) {
        yield run
        continue
      }
      const problem = `the traffic was recorded from ${source}, which would get its messages again`
      const advice =
        'if that is intended, or this is another nsqd at the same address, add --same-cluster'
      if (this.values.isDryRun) {
        if (!this.#isRefused) this.warn(`${WOULD_FAIL}${problem}; ${advice}`)
        this.#isRefused = true
        yield run
        continue
      }
      if (!this.values.isLive) throw new Error(`${problem}; ${advice}`)
      // Other clients may publish to a target too.
      if (this.guarded === 0)
        this.warn(`skipping publishes to ${source}, which is a target; see --same-cluster`)
      const allowed = run.filter(isAllowed)
      this.guarded += run.length - allowed.length
      yield allowed
    }
  }
}
