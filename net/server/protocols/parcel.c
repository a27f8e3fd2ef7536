/* Parcels: the descriptors that travel with one message on a Unix socket (SCM_RIGHTS). */
#include "../sockets/socket.h"

#include <os/syscall.h>

struct parcel {
    struct parcel *next;
    struct share *payer; /* of the sender */
    uint32_t number, first, count;
    handle_t files[SOCKET_DESCRIPTORS_MAX];
    uint64_t properties[SOCKET_DESCRIPTORS_MAX];
};

static uint32_t last_number;

uint32_t parcel_number(const struct parcel *parcel)
{
    return parcel->number;
}

void parcel_give(struct sock *s, struct parcel *parcel)
{
    parcel->next = s->parcels;
    s->parcels = parcel;
}

struct parcel *parcel_take(struct sock *s, uint32_t number)
{
    struct parcel **link = &s->parcels;
    while (*link && (*link)->number != number)
        link = &(*link)->next;
    struct parcel *parcel = *link;
    if (parcel) {
        *link = parcel->next;
        parcel->next = NULL;
    }
    return parcel;
}

void parcels_free(struct parcel *list)
{
    while (list) {
        struct parcel *next = list->next;
        for (uint32_t i = list->first; i < list->count; i++)
            os_handle_close(list->files[i]);
        share_give(list->payer, COUNTED_DESCRIPTORS, list->count - list->first);
        share_refund(list->payer, sizeof *list);
        heap_free(list);
        list = next;
    }
}

static struct parcel *parcel_new(struct share *payer)
{
    struct parcel *parcel = heap_allocate_zeroed(1, sizeof *parcel);
    if (!parcel)
        return NULL;
    parcel->payer = payer;
    share_charge(payer, sizeof *parcel);
    return parcel;
}

err_t parcel_attach(struct sock *s, uint32_t *number, handle_t file, uint64_t properties)
{
    struct parcel *parcel = *number ? parcel_take(s, *number) : parcel_new(s->payer);
    if (!parcel || parcel->count == SOCKET_DESCRIPTORS_MAX || !share_take(parcel->payer, COUNTED_DESCRIPTORS)) {
        parcels_free(parcel);
        return E_FULL;
    }
    while (parcel->number == 0)
        parcel->number = ++last_number;
    *number = parcel->number;
    parcel->files[parcel->count] = file;
    parcel->properties[parcel->count++] = properties;
    parcel_give(s, parcel);
    return E_OK;
}

err_t parcel_detach(struct sock *s, uint32_t number, handle_t *file_out, uint64_t *properties_out)
{
    struct parcel *parcel = parcel_take(s, number);
    if (!parcel)
        return E_NOT_FOUND;
    *file_out = parcel->files[parcel->first];
    *properties_out = parcel->properties[parcel->first++];
    share_give(parcel->payer, COUNTED_DESCRIPTORS, 1);
    if (parcel->first < parcel->count)
        parcel_give(s, parcel);
    else
        parcels_free(parcel);
    return E_OK;
}
