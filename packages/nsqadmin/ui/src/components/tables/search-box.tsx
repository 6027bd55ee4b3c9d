import { type FormEvent, useState } from 'react'
import { Button, Field, TextInput } from '@tsq/ui'

import styles from './filter-box.module.css'

interface SearchBoxProps {
  readonly label: string
  readonly placeholder: string
  /** The search whose results are shown. */
  readonly current: string
  readonly onSearch: (text: string) => void
}

/** A search that the server makes, and so only on request. The `/` key focuses it. */
export function SearchBox({ label, placeholder, current, onSearch }: SearchBoxProps) {
  const [typed, setTyped] = useState(current)
  const [seen, setSeen] = useState(current)
  // The address has changed through a link or the browser's history.
  if (current !== seen) {
    setSeen(current)
    setTyped(current)
  }
  const submit = (event: FormEvent): void => {
    event.preventDefault()
    onSearch(typed.trim())
  }
  return (
    <form role="search" onSubmit={submit} className={styles['search']}>
      <Field label={label}>
        <TextInput
          isMono
          type="search"
          data-search
          placeholder={placeholder}
          value={typed}
          onText={setTyped}
        />
      </Field>
      <Button type="submit">Search</Button>
    </form>
  )
}
