// SPDX-License-Identifier: Apache-2.0
#pragma once
#include <hardtack.hpp>

#include "notes.pb-c.h"

struct Notes {
    void put(const Notes__Note &in, ht::reply<Notes__Note> reply)
    {
        if (in.text[0] == '\0') {
            throw ht::error(HT_EARGS, "the note is empty");
        }
        reply(in);
    }
};

inline const Notes__Notes_Service service = {NOTES__NOTES__BASE_INIT,
                                             ht::method<&Notes::put>, nullptr};
