// Forms that seek a channel, or create one at an earlier position.

import { useState } from 'react'
import { Button, Field, Notice, Panel, Row, TextInput } from '@tsq/ui'
import { plural } from '@tsq/ui/format'

import type { SeekRequest } from '../../../../src/api.ts'
import { createQueue, seek } from '../../api/actions.ts'
import { channelPath } from '../../lib/routes.ts'
import { commandLine } from '../../lib/settings.ts'
import { useChange } from '../../state/use-change.ts'
import { Command } from '../actions/command.tsx'
import { UnsupportedNodes } from '../cluster/features.tsx'
import { OutcomeView } from '../actions/outcome.tsx'
import { type PositionPreview, PositionForm } from './position-form.tsx'
import { Link } from '../ui.tsx'

interface ReplayProps {
  readonly topic: string
  readonly channel: string
  /** For a channel that is a job queue. */
  readonly queueName?: string | undefined
}

export function Replay({ topic, channel, queueName }: ReplayProps) {
  const seeking = useChange()
  return (
    <Panel title={`Replay to ${queueName ?? channel}`}>
      <UnsupportedNodes topic={topic} feature="replay" />
      <p>
        {queueName === undefined
          ? 'The channel receives every message from this position on again. Other channels are not affected.'
          : 'The queue runs every job from this position on again.'}{' '}
        The topic's <code>retain_for</code> sets how much history there is.
      </p>
      <PositionForm queue={{ topic, channel }}>
        {(found) =>
          found === undefined ? (
            <Row>
              <Button kind="primary" disabled>
                Replay
              </Button>
            </Row>
          ) : (
            <ReplayButton
              topic={topic}
              channel={channel}
              queueName={queueName}
              found={found}
              isBusy={seeking.isPending}
              onSeek={(request) => seeking.send(seek(request))}
            />
          )
        }
      </PositionForm>
      <OutcomeView of={seeking} />
    </Panel>
  )
}

interface ReplayButtonProps extends ReplayProps {
  readonly found: PositionPreview
  readonly isBusy: boolean
  readonly onSeek: (request: SeekRequest) => void
}

/** The command keeps unread messages by default, except in a seek that can only be meant to skip them. */
function flagsOf(position: string, keepsUnread: boolean): string[] {
  if (position === 'beginning' || keepsUnread !== (position === 'end')) return []
  return [keepsUnread ? '--keep-unread' : '--keep-unread=false']
}

/** Keeps unread messages unless the user chooses to skip them, even if the count shown is out of date. */
function ReplayButton({ topic, channel, queueName, found, isBusy, onSeek }: ReplayButtonProps) {
  const [skipsAt, setSkipsAt] = useState<string>()
  const { position, messages, skipped } = found
  const keepsUnread = position !== 'beginning' && !(skipped > 0 && skipsAt === position)
  const noun = queueName === undefined ? 'message' : 'job'
  const flags = flagsOf(position, keepsUnread)
  return (
    <>
      {skipped === 0 ? undefined : (
        <p>
          <label>
            <input
              type="checkbox"
              checked={!keepsUnread}
              onChange={() => setSkipsAt(keepsUnread ? position : undefined)}
            />{' '}
            Skip {plural(skipped, `older unread ${noun}`)}
          </label>
        </p>
      )}
      {keepsUnread ? undefined : <Skipped found={found} />}
      <Row>
        <Button
          kind="primary"
          disabled={isBusy}
          onClick={() => onSeek({ topic, channel, to: position, keep_unread: keepsUnread })}
        >
          Replay {plural(messages, noun)}
        </Button>
        <Command
          lines={[commandLine(['tsq', 'channel', 'seek', topic, channel, position, ...flags])]}
        />
      </Row>
    </>
  )
}

function Skipped({ found }: { readonly found: PositionPreview | undefined }) {
  if (found === undefined || found.skipped === 0 || found.position === 'beginning') return undefined
  return (
    <Notice tone="warn">
      {`${plural(found.skipped, 'unread message')} before this position will be discarded.`}
    </Notice>
  )
}

interface NewChannelProps {
  readonly topic: string
}

export function NewChannel({ topic }: NewChannelProps) {
  const [name, setName] = useState('')
  const [created, setCreated] = useState('')
  const creating = useChange()
  const channel = name.trim()
  return (
    <Panel title="New channel from an earlier position">
      <UnsupportedNodes topic={topic} feature="replay" />
      <Field label="Name of the channel">
        <TextInput value={name} onText={setName} />
      </Field>
      <PositionForm queue={{ topic }}>
        {(found) => (
          <>
            <Skipped found={found} />
            <Row>
              <Button
                kind="primary"
                disabled={found === undefined || channel === '' || creating.isPending}
                onClick={() => {
                  setCreated(channel)
                  creating.send(createQueue({ topic, channel }, found!.position))
                }}
              >
                {found === undefined
                  ? 'Create channel'
                  : `Create channel with ${plural(found.messages, 'message')}`}
              </Button>
              {found === undefined || channel === '' ? undefined : (
                <Command
                  lines={[
                    commandLine(['tsq', 'channel', 'create', topic, channel, found.position]),
                  ]}
                />
              )}
            </Row>
          </>
        )}
      </PositionForm>
      <OutcomeView of={creating} />
      {creating.data === undefined ? undefined : (
        <Link to={channelPath(topic, created)}>Go to {created}</Link>
      )}
    </Panel>
  )
}
