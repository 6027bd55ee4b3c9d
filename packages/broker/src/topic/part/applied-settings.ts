import { ReusedIds } from '../../kept/reused-ids.ts'
import { type LastRetention, retentionOf } from '../../settings/last-retention.ts'
import type { TopicValues } from '../../settings/table.ts'
import type { PartHost } from '../part-host.ts'
import type { PartCore } from './core.ts'

interface SettingsPart extends PartCore {
  hasMaxDepth: boolean
  keepsTraces: boolean
  maxDelayMs: number
  lastRetention: LastRetention | undefined
}

/** Puts a topic's settings into effect in one log. */
export class AppliedSettings {
  /** The `dedupe_by` that was applied last. */
  dedupeBy = 'off'
  readonly #part: SettingsPart
  readonly #host: PartHost

  constructor(part: SettingsPart, host: PartHost) {
    this.#part = part
    this.#host = host
  }

  /** Applies the present settings to a log that is in use. */
  change(): void {
    const values = this.#part.settings.forTopic()
    this.#part.intake.change(values, () => this.apply(values))
    this.followIds()
  }

  /** A topic that deduplicates by default keeps finished messages only while its window has an id. */
  followIds(): void {
    const part = this.#part
    const { keepsIds } = part.intake
    if (keepsIds === part.retention.keepsIds || !part.traits.appliesTopicSettings) return
    part.retention.apply(part.settings.forTopic(), keepsIds)
  }

  /**
   * Applies the topic's effective settings. They are cached in fields, so that the hot path never
   * resolves them.
   */
  apply(values: TopicValues): void {
    const part = this.#part
    const { dedupeBy } = values
    const hasIds = part.intake.needsWindow(values) && dedupeBy !== 'body'
    this.dedupeBy = dedupeBy
    part.reusedIds = hasIds ? new ReusedIds(part, this.#host, dedupeBy) : undefined
    if (!part.traits.appliesTopicSettings) {
      // A restored log takes no publishes, but must still remove the messages that its last
      // publishes have cancelled or replaced.
      if (values.trackIds || part.intake.deduplicates) part.intake.apply(values)
      return
    }
    part.hasMaxDepth = part.settings.mentions('max_depth')
    part.keepsTraces = values.traceHeaders
    part.maxDelayMs = values.maxDelayMs
    part.intake.apply(values)
    part.retention.apply(values, part.intake.keepsIds)
    if (!part.traits.recordsRetention || part.settings.isDamaged) return
    const retention = values.retainForMs === 0 ? undefined : retentionOf(part.settings)
    if (JSON.stringify(retention) === JSON.stringify(part.lastRetention)) return
    part.lastRetention = retention
    part.saver.saveState()
  }
}
