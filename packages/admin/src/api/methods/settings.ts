import { plain } from '../arguments.ts'
import { previewFilter } from '../operations/filters.ts'
import { previewSettings } from '../operations/preview-settings.ts'
import { changeSettings, readSettings, trySettings } from '../operations/settings.ts'
import type {
  AdminResult,
  ChannelSettingsOptions,
  EffectiveSettings,
  FilterPreview,
  SettingsChange,
  SettingsPreview,
  SettingsResult,
  TopicSettingsOptions,
  TotalResult,
} from '../types.ts'
import { RUNNER } from './base.ts'
import { ChannelMethods } from './channels.ts'

/** The methods of `Admin` that read, change and preview settings. */
export abstract class SettingsMethods extends ChannelMethods {
  topicSettings(topic: string): Promise<AdminResult<EffectiveSettings>> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic },
      [],
      (op) => readSettings(op, topic),
      this[RUNNER].perNode(topic),
      () => true,
    )
  }

  channelSettings(topic: string, channel: string): Promise<AdminResult<EffectiveSettings>> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic, channel },
      [],
      (op) => readSettings(op, topic, channel),
      this[RUNNER].perNode(topic),
      () => true,
    )
  }

  /** Nodes that lack the topic create it, but get no consumers before its first message. Check `warnings` for values that may be misread. */
  setTopicSettings(
    topic: string,
    settings: SettingsChange,
    options: TopicSettingsOptions = {},
  ): Promise<SettingsResult> {
    return this[RUNNER].runOnAll(
      'provision',
      { topic, settings, options },
      ['maxPauseMs', 'dryRun', 'discard', ...(options?.dryRun ? [] : (['channels'] as const))],
      (op) =>
        options.dryRun
          ? trySettings(op, plain({ settings }).settings, topic, options.discard)
          : changeSettings(op, plain({ settings }).settings, topic, undefined, plain(options)),
      this[RUNNER].onEachNode(topic, 'if reachable'),
    )
  }

  /** The channel must exist on every nsqd that is listed for the topic. */
  setChannelSettings(
    topic: string,
    channel: string,
    settings: SettingsChange,
    options: ChannelSettingsOptions = {},
  ): Promise<SettingsResult> {
    return this[RUNNER].runOnAll(
      'provision',
      { topic, channel, settings, options },
      ['discard'],
      (op) => changeSettings(op, plain({ settings }).settings, topic, channel, options),
      this[RUNNER].onEachNode(topic, 'if reachable'),
    )
  }

  /**
   * Counts what a change of an existing topic and its `channels` would discard, and changes nothing. A
   * channel that is missing counts as created.
   */
  previewSettings(
    topic: string,
    settings: SettingsChange,
    options: { readonly channels?: Readonly<Record<string, SettingsChange>> | undefined } = {},
  ): Promise<TotalResult<SettingsPreview>> {
    return this[RUNNER].runOnAll(
      'counts',
      { topic, settings, options },
      ['channels'],
      (op) =>
        previewSettings(op, topic, plain({ settings }).settings, plain(options).channels ?? {}),
      this[RUNNER].inTotal(topic),
    )
  }

  /** Counts the waiting messages that setting this `filter` would skip, and changes nothing. Needs the permission to subscribe to the channel. */
  previewFilter(
    topic: string,
    channel: string,
    filter: string,
  ): Promise<TotalResult<FilterPreview>> {
    return this[RUNNER].runOnAll(
      'counts',
      { topic, channel, filter },
      [],
      (op) => previewFilter(op, topic, channel, filter),
      this[RUNNER].inTotal(topic),
    )
  }
}
