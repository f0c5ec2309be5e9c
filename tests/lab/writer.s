# The first sector of a disk, and all of a machine's system: see writers.py.
    .code16
    .set NUMBER, 0x8000
    .set SERIAL, 0x3f8
    # ACPI's registers, where SeaBIOS puts them.
    .set EVENTS, 0x600
    .set WANTED, 0x602
    .set POWER, 0x604
    .set BUTTON, 0x100

    xor %ax, %ax
    mov %ax, %ds
    mov %ax, %es
    mov $WANTED, %dx
    mov $BUTTON, %ax
    out %ax, %dx
    mov $'+', %al
    call line
again:
    # Half a second, in ticks of the clock.
.ifdef SCATTER
    mov $1, %cx
.else
    mov $9, %cx
.endif
1:  sti
    hlt
    loop 1b
    mov $2, %ah
    call disk
    incw NUMBER
.ifdef SCATTER
    call scatter
.endif
    mov $3, %ah
    call disk
    mov $SERIAL, %dx
    mov $4, %cx
2:  rolw $4, NUMBER
    mov NUMBER, %al
    and $15, %al
    cmp $10, %al
    jb 3f
    add $7, %al
3:  add $'0', %al
    out %al, %dx
    loop 2b
    mov $' ', %al
    call line
    mov $EVENTS, %dx
    in %dx, %ax
    test $BUTTON, %ax
    jz again
    mov $'-', %al
    call line
    mov $POWER, %dx
    mov $0x2000, %ax
    out %ax, %dx
4:  hlt
    jmp 4b

# Reads (ah = 2) or writes (3) the second sector.
disk:
    mov $1, %al
    mov $NUMBER, %bx
    mov $2, %cx
    mov $0x80, %dx
    int $0x13
    # After an error, no further write is reported.
    jc 4b
    ret

.ifdef SCATTER
# Writes the number to a sector of its own as well: see `locate_number` in writers.py.
scatter:
    movzwl NUMBER, %eax
    mov %eax, %ebx
    shr $5, %eax
    and $63, %eax
    inc %eax
    shl $13, %eax
    and $8191, %ebx
    add %ebx, %eax
    # The BIOS's disk address packet.
    pushl $0
    pushl %eax
    pushl $NUMBER
    pushl $0x10010
    mov %sp, %si
    mov $0x4300, %ax
    mov $0x80, %dx
    int $0x13
    add $16, %sp
    ret
.endif

# Says al, and ends the line.
line:
    mov $SERIAL, %dx
    out %al, %dx
    mov $10, %al
    out %al, %dx
    ret

    .org 510
    .word 0xaa55
