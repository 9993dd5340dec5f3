/** Lists the web UI's forms, and decides which of them each page offers to the user. */
import { awaitsTemplate, DRILL_LABEL, GUEST_TEMPLATES, GUESTS, type Guest, isStandby } from "../../../crds/index.ts";
import { named } from "../../../lib/named.ts";
import { all, type Scene } from "../views/scene.ts";
import { type Context, type Form, type GuestForm, guestOf, type OpenForm } from "./form.ts";
import { group, ha } from "./ha.ts";
import { cards, cdDrives, disks, resources } from "./hardware.ts";
import { download, upload } from "./images.ts";
import type { FormLink, Setting } from "./model.ts";
import { container, fromTemplate, machine } from "./new-guest.ts";
import { replication } from "./replication.ts";
import { backups, snapshots } from "./schedules.ts";

const SETTINGS = { resources, disks, cdDrives, cards, ha, replication, backups, snapshots } satisfies Record<
  string,
  GuestForm
>;

const OTHERS = { machine, container, fromTemplate, download, upload, group } satisfies Record<string, Form>;

/** Opens a web UI form by name; undefined for an unknown name. @throws QuorateError if it cannot be used */
export async function openForm(name: string, context: Context): Promise<OpenForm | undefined> {
  const setting = await named(SETTINGS, name)?.open(context);
  if (setting === undefined) return named(OTHERS, name)?.open(context);
  // Recheck the Guest on submit. It cannot be edited here if the peer site was promoted while the form was open.
  return { ...setting, plan: (input) => guestOf(context).then(() => setting.plan(input)) };
}

/** Links to the named forms that the user's RBAC permissions allow. */
export async function formLinks(scene: Scene, ...names: (keyof typeof OTHERS)[]): Promise<FormLink[]> {
  const allowed = await Promise.all(names.map((name) => mayUse(scene, OTHERS[name].needs)));
  return names.filter((_, index) => allowed[index]).map((path) => ({ path, label: OTHERS[path].label }));
}

export async function newGuestLinks(scene: Scene): Promise<FormLink[]> {
  const links = await formLinks(scene, "machine", "container", "fromTemplate");
  const hasTemplates = links.length > 0 && (await all(scene, GUEST_TEMPLATES)).length > 0;
  return links.filter(({ path }) => path !== "fromTemplate" || hasTemplates);
}

export async function settingsOf(scene: Scene, guest: Guest | undefined): Promise<Setting[]> {
  if (guest === undefined || awaitsTemplate(guest) || guest.metadata.labels?.[DRILL_LABEL] !== undefined) return [];
  const mirrors = scene.safeguards.filter((each) => each.kind === "GuestMirror");
  if (mirrors.some((mirror) => isStandby(mirror, guest))) return [];
  // Show a Guest's settings forms only to users who may create Guests. Testing for update permission would also admit
  // the role `quorate-operator`, whose updates are limited to starting and stopping guests.
  if (!(await mayUse(scene, [GUESTS]))) return [];
  const { name } = guest.metadata;
  const { groupName } = scene.cluster.resources.find(({ metadata }) => metadata.name === name)?.spec ?? {};
  const offers = Object.entries(SETTINGS).flatMap(([path, form]) => [
    { form, path: `${path}/${name}` },
    ...(form === ha && groupName !== undefined ? [{ form: group, path: `group/${groupName}` }] : []),
  ]);
  const settings = offers.map(async ({ form, path }) => {
    const summary = form.summary(guest, scene);
    return summary !== undefined && (await mayUse(scene, form.needs)) ? [{ path, label: form.label, summary }] : [];
  });
  return (await Promise.all(settings)).flat();
}

function mayUse(scene: Scene, needs: Form["needs"]): Promise<boolean> {
  return scene.may(...needs.map(({ plural }) => ({ verb: "create", resource: plural }) as const));
}
