// Forms that seek a channel, or create one at an earlier position.

import { useMutation, useQueryClient } from '@tanstack/react-query'
import { useState } from 'react'
import { Button, Field, Notice, Panel, Row, TextInput } from '@tsq/ui'
import { plural } from '@tsq/ui/format'

import type { SeekRequest } from '../../../../src/api.ts'
import { createQueue, seek } from '../../api/actions.ts'
import { liveQueries } from '../../api/queries.ts'
import { channelPath } from '../../lib/routes.ts'
import { commandLine } from '../../lib/settings.ts'
import { Command } from '../actions/command.tsx'
import { UnsupportedNodes } from '../cluster/features.tsx'
import { Outcome } from '../actions/outcome.tsx'
import { type PositionPreview, PositionForm } from './position-form.tsx'
import { Link } from '../ui.tsx'

interface ReplayProps {
  readonly topic: string
  readonly channel: string
}

export function Replay({ topic, channel }: ReplayProps) {
  const queries = useQueryClient()
  const seeking = useMutation({
    mutationFn: seek,
    onSettled: () => queries.invalidateQueries(liveQueries()),
  })
  return (
    <Panel title={`Replay to ${channel}`}>
      <UnsupportedNodes topic={topic} feature="replay" />
      <p>
        The channel receives every message from this position on again. Other channels are not
        affected. The topic's <code>retain_for</code> sets how much history there is.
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
              found={found}
              isBusy={seeking.isPending}
              onSeek={seeking.mutate}
            />
          )
        }
      </PositionForm>
      <Outcome
        of={seeking}
        done={(messages) => `Done. ${plural(messages, 'message')} queued for ${channel}.`}
      />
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
function ReplayButton({ topic, channel, found, isBusy, onSeek }: ReplayButtonProps) {
  const [skipsAt, setSkipsAt] = useState<string>()
  const { position, messages, skipped } = found
  const keepsUnread = position !== 'beginning' && !(skipped > 0 && skipsAt === position)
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
            Skip {plural(skipped, 'older unread message')}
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
          Replay {plural(messages, 'message')}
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
  const queries = useQueryClient()
  const [name, setName] = useState('')
  const creating = useMutation({
    mutationFn: ({ channel, from }: { readonly channel: string; readonly from: string }) =>
      createQueue({ topic, channel }, from),
    onSettled: () => queries.invalidateQueries(liveQueries()),
  })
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
                onClick={() => creating.mutate({ channel, from: found!.position })}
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
      <Outcome
        of={creating}
        done={(messages) => `Created, with ${plural(messages, 'message')} to deliver.`}
      />
      {creating.isSuccess ? (
        <Link to={channelPath(topic, creating.variables.channel)}>
          Go to {creating.variables.channel}
        </Link>
      ) : undefined}
    </Panel>
  )
}
