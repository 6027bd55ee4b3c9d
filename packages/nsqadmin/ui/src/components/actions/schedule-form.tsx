import { type FormEvent, useState } from 'react'
import { Button, Field, inputClass, monoInputClass, Notice, TextInput } from '@tsq/ui'

import type { Outcome, ScheduleRow } from '../../../../src/api.ts'
import { setSchedule } from '../../api/actions.ts'
import { useChange } from '../../state/use-change.ts'
import { Dialog, DialogButtons } from '../layout/dialog.tsx'
import styles from '../messages/messages.module.css'
import { errorText } from '../ui.tsx'

interface ScheduleFormProps {
  /** Empty for a new one. */
  readonly schedule: Partial<ScheduleRow>
  readonly onSaved: (outcome: Outcome) => void
  readonly onClose: () => void
}

export function ScheduleForm({ schedule, onSaved, onClose }: ScheduleFormProps) {
  const [name, setName] = useState(schedule.name ?? '')
  const [topic, setTopic] = useState(schedule.topic ?? '')
  const [when, setWhen] = useState(schedule.cron ?? schedule.every ?? '')
  const [zone, setZone] = useState(schedule.zone ?? 'UTC')
  const [missed, setMissed] = useState(schedule.missed ?? 'once')
  const [maxMissed, setMaxMissed] = useState(schedule.max_missed ?? 100)
  const [body, setBody] = useState(schedule.body ?? '')
  const [key, setKey] = useState(schedule.key ?? '')
  const [id, setId] = useState(schedule.id ?? '')
  const [jobName, setJobName] = useState(schedule.job_name ?? '')
  const isInterval = /^(\d[\d.]* ?[a-z]+ ?)+$/.test(when.trim())
  const saving = useChange(onSaved)
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    saving.send(
      setSchedule(name.trim(), {
        topic: topic.trim(),
        body,
        missed,
        replace: schedule.name !== undefined,
        if_revision: schedule.revision,
        ...(key !== '' && { key }),
        ...(id !== '' && { id }),
        ...(jobName !== '' && { job_name: jobName }),
        priority: schedule.priority,
        max_attempts: schedule.max_attempts,
        retry: schedule.retry,
        max_run_time: schedule.max_run_time,
        ...(isInterval ? { every: when.trim() } : { cron: when, zone }),
        ...(missed === 'all' && { max_missed: maxMissed }),
      }),
    )
  }
  const isComplete = [name, topic, when, body].every((text) => text.trim() !== '')
  return (
    <Dialog
      title={schedule.name === undefined ? 'New schedule' : `Edit ${schedule.name}`}
      onClose={onClose}
      isBusy={saving.isPending}
    >
      {schedule.declared || schedule.configured ? (
        <Notice tone="warn">
          It comes from{' '}
          {schedule.configured ? "nsqd's configuration file" : "an application's code"}, so change
          it there too.
        </Notice>
      ) : undefined}
      <form onSubmit={submit} className={styles['form']}>
        <div className={styles['tools']}>
          {schedule.name === undefined ? (
            <Field label="Name">
              <TextInput value={name} onText={setName} />
            </Field>
          ) : undefined}
          <Field label="Topic">
            <TextInput value={topic} onText={setTopic} />
          </Field>
          <Field label="Cron pattern or interval">
            <TextInput isMono value={when} onText={setWhen} placeholder="0 2 * * * or 10m" />
          </Field>
          {isInterval ? undefined : (
            <Field label="Time zone">
              <TextInput value={zone} onText={setZone} />
            </Field>
          )}
          <Field label="Job name (for a NamedQueue)">
            <TextInput value={jobName} onText={setJobName} placeholder="optional" />
          </Field>
          <Field label="Key (optional)">
            <TextInput value={key} onText={setKey} />
          </Field>
          <Field label="Skip while this id is pending">
            <TextInput value={id} onText={setId} placeholder="optional" />
          </Field>
          <Field label="Missed runs">
            <select
              className={inputClass}
              value={missed}
              onChange={(event) => setMissed(event.target.value)}
            >
              <option value="once">Publish the latest</option>
              <option value="skip">Skip them</option>
              <option value="all">Publish all</option>
            </select>
          </Field>
          {missed === 'all' ? (
            <Field label="At most">
              <input
                className={inputClass}
                type="number"
                min="1"
                required
                value={maxMissed}
                onChange={(event) => setMaxMissed(Number(event.target.value))}
              />
            </Field>
          ) : undefined}
        </div>
        <Field label="Body" hint="{{due}} and {{due_ms}} are replaced by the due time.">
          <textarea
            className={monoInputClass}
            rows={4}
            value={body}
            onChange={(event) => setBody(event.target.value)}
            spellCheck={false}
          />
        </Field>
        {saving.error === null ? undefined : <Notice tone="bad">{errorText(saving.error)}</Notice>}
        <DialogButtons>
          <Button onClick={onClose} disabled={saving.isPending}>
            Cancel
          </Button>
          <Button type="submit" kind="primary" disabled={!isComplete || saving.isPending}>
            Save
          </Button>
        </DialogButtons>
      </form>
    </Dialog>
  )
}
