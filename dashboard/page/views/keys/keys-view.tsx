/** The keys as a tree of folders, with a search. */

import type { ComponentChildren } from 'preact'
import { Card, Empty, Loaded, View } from '../../components/layout.js'
import { Pager } from '../../components/table.js'
import type { Data } from '../../state/api.js'
import { useQuery } from '../../state/live-query.js'
import { go, linkTo, past, route } from '../../state/route.js'
import { CreateKey } from './key-editor.js'
import { readRouteKey, Trail } from './key-links.js'
import { KeysContaining, KeysWithPrefix } from './key-search.js'
import { KeyTable } from './key-table.js'
import { KeyView } from './key-view.js'
import './keys.css'

/** The key, the search or the folder that the address names. */
export function KeysView() {
  const { name, search } = route.value.params
  if (name) return <KeyView />
  if (!search) return <Folder />
  return (
    <Frame param="search">
      <KeysWithPrefix search={search} />
      <KeysContaining key={JSON.stringify([search, past.value])} search={search} />
    </Frame>
  )
}

function Folder() {
  const { text, isHex } = readRouteKey('folder')
  const result = useQuery('keyFolder', {
    folder: text,
    hex: isHex,
    after: route.value.params['after'],
  })
  return (
    <Frame param="folder" trail={result.data?.trail}>
      <Card title="Folders and keys">
        <Loaded result={result}>
          {(page) => (
            <>
              <KeyTable
                folders={page.folders}
                keys={page.keys}
                empty={
                  <Empty
                    text="There are no keys here."
                    code="await app.client.kv.put('config/color', 'green')"
                  />
                }
              />
              <Pager page={page} />
            </>
          )}
        </Loaded>
      </Card>
    </Frame>
  )
}

interface FrameProps {
  /** The parameter of the address that has the prefix of the keys. */
  param: 'folder' | 'search'
  trail?: Data<'key'>['trail'] | undefined
  children: ComponentChildren
}

function Frame({ param, trail, children }: FrameProps) {
  const prefix = readRouteKey(param)
  const { search = '' } = route.value.params
  const submit = (event: SubmitEvent) => {
    event.preventDefault()
    const text = new FormData(event.target as HTMLFormElement).get('search') as string
    go(linkTo('keys', { search: text.trim() || undefined }))
  }
  const command = { words: ['get', '--prefix', '--keys-only'], names: [prefix.text] }
  return (
    <View
      title="Keys"
      command={prefix.isHex ? undefined : command}
      actions={
        <>
          <a class="button" href={linkTo('leases')}>
            Leases
          </a>
          <CreateKey start={prefix} />
        </>
      }
    >
      <div class="row key-bar">
        <Trail trail={trail} />
        <form class="row" onSubmit={submit}>
          <input
            key={search}
            name="search"
            aria-label="Part of a key"
            placeholder="Part of a key"
            defaultValue={search}
          />
          <button type="submit" class="button">
            Find
          </button>
        </form>
      </div>
      {children}
    </View>
  )
}
