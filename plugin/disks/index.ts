/** `kubectl quorate disks` and `remove`. Data is destroyed only after the user confirms the guest's name or vmid. */
export { addDisks } from "./command.ts";
export { isSameDisk, type ListedDisk, listDisks, showDisks } from "./list.ts";
export { readDiskUsers } from "./users.ts";
